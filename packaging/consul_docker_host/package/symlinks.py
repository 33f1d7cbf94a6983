"""Decide which symlinks of the overlay stay symlinks on a host, and say why each other one is a copy.

A symlink keeps the content and the mode of its target in the tree. So validators read it like any file and never leave
the tree, its digest changes with the target, and an artefact that cannot hold it has the copy.
"""

import posixpath
import re
from collections.abc import Collection, Iterable
from dataclasses import replace

from consul_docker_host.core.content import measure
from consul_docker_host.package.plan import Entry, Rendered

NULL = "dev/null"
# For a symlink in place of a directory, rpm fails and dpkg leaves the directory empty. On the way back, both fail.
TO_DIRECTORY = "dpkg and rpm cannot exchange a directory and a symlink in an upgrade or a rollback"
# What `systemctl enable` makes for a target that every boot reaches. The package has its own rules for three services.
_ENABLING = re.compile(
    r"(etc|usr/lib|usr/local/lib)/systemd/system/(basic|default|multi-user|paths|sockets|timers)\.target"
    r"\.(wants|requires)/(?!(consul|dnsmasq|docker)\.service)\w[\w:.@-]*"
)


def copy_note(origin: str, reason: str) -> str:
    """Return the line in which a build names a symlink that hosts get as a copy."""
    return f"{origin}: this symlink becomes a copy, because {reason}"


def linked(copy: Rendered, target: Rendered | None, mounted: Collection[str]) -> Rendered:
    """Return a symlink in place of a copy, if every reader finds the same there; containers have ``mounted``."""
    if target is None:
        reason = "its target is not installed"
    elif measure(copy.content) != measure(target.content):
        reason = "either it or its target is a template; write both without .j2"
    elif copy.mode != target.mode:
        reason = "overlay.modes gives it another mode than its target"
    elif tops := [top for top in mounted if _is_below(copy, top) and not _is_below(target, top)]:
        reason = f"an application mounts /{tops[0]} without its target"
    else:
        return replace(copy, link=relative_link(copy.path, target.path))
    return replace(copy, note=copy_note(copy.origin, reason))


def _is_below(file: Rendered, directory: str) -> bool:
    return file.path.startswith(f"{directory}/")


def relative_link(path: str, target: str) -> str:
    """Return the text of a relative symlink between two paths below the root."""
    return posixpath.relpath(f"/{target}", posixpath.dirname(f"/{path}"))


def link_target(path: str, link: str) -> str:
    """Return the path below the root that a symlink with this text names."""
    return posixpath.normpath(posixpath.join(posixpath.dirname(path), link)).lstrip("/")


def enabling_links(entries: Iterable[Entry]) -> list[str]:
    """Return the absolute paths of the symlinks by which every boot starts a unit."""
    links = (each for each in entries if each.link and each.link != f"/{NULL}")
    return [f"/{each.path}" for each in links if _ENABLING.fullmatch(each.path)]


def link_list(files: Iterable[Rendered]) -> str:
    """Return a line for each symlink, with tabs: whether a host keeps its own file there, the path and the text."""
    links = sorted((each for each in files if each.link), key=lambda each: each.path)
    return "".join(f"{'keep' if each.yields_to_host else 'replace'}\t/{each.path}\t{each.link}\n" for each in links)
