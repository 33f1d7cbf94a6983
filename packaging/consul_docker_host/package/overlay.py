"""Render the user's overlay into files of the package, and refuse those that a package must not have."""

import codecs
import difflib
import posixpath
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path, PurePosixPath

from consul_docker_host.core.content import Content, find_lines, read_content
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import PROJECT, Workspace
from consul_docker_host.package import symlinks
from consul_docker_host.package.description import PARTIAL, TEMPLATE_SUFFIX
from consul_docker_host.package.overlay_files import Found, list_overlay
from consul_docker_host.package.plan import MOVED, Entry, Rendered
from consul_docker_host.package.secrets import (
    JOIN_TOKEN,
    PRIVATE_KEY,
    PUBLIC,
    Suspects,
    collecting,
    is_env_file,
    refuse_secret_files,
    secrets_of_env_file,
)
from consul_docker_host.package.templates import render_own_template, template_variables
from consul_docker_host.settings.model import Settings

# On the hosts these are links into /usr, and a package that writes through them confuses dpkg.
MERGED = ("bin/", "sbin/", "lib/", "lib64/")
# What the maintainer scripts and the deploy know of the installed overlay.
LIST = f"usr/share/{PROJECT}/overlay"
_SYMLINKS = f"usr/share/{PROJECT}/symlinks"
RENAME = "give your file another name"
TO_SECRETS = "move it to secrets/ at the top of the project; cdh_secret_files in the inventory copies it to hosts"
WRITTEN = "is written by the package on each host"
VOLATILE = ("is not on a host's disk", "create the file by a file in etc/tmpfiles.d")
# Files and directories that are not in our tree, each with the reason and the remedy.
RESERVED = {
    f"etc/default/{PROJECT}": (WRITTEN, "write the values into the settings; they are the defaults of its keys"),
    f"etc/{PROJECT}/dnsmasq.conf": (WRITTEN, "put your lines into etc/dnsmasq.d/site.conf"),
    f"etc/dnsmasq.d/{PROJECT}-removed.conf": (WRITTEN, RENAME),
    "etc/environment": (WRITTEN, "use a file in etc/profile.d or etc/environment.d"),
    "etc/resolv.conf": (WRITTEN, "set dns.upstreams"),
    "etc/dnsmasq.conf": ("belongs to the package dnsmasq", "put your lines into etc/dnsmasq.d/site.conf"),
    **{f"etc/consul.d/{name}.json": ("is removed by upgrades", RENAME) for name in ("agent", "interfaces")},
    **{f"etc/consul.d/consul.{suffix}": ("belongs to the package consul", RENAME) for suffix in ("hcl", "env")},
    **{
        f"{parent}/{PROJECT}": (f"is a directory of {PROJECT}", "use a directory of your own")
        for parent in ("usr/lib", "usr/share", "var/lib")
    },
    **dict.fromkeys(("dev", "proc", "run", "sys", "var/run"), VOLATILE),
}
DAEMON_JSON = {"etc/docker/daemon.json": (WRITTEN, 'set docker.dns = "per-container", and write "dns" into your file')}
ENV_FILES = ("etc/default/", "etc/sysconfig/", "etc/environment.d/")
SYSTEM_DIRECTORIES = (*(name.rstrip("/") for name in MERGED), "opt", "srv", "usr/sbin", "usr/local", "usr/local/bin")
GOSSIP_KEY = re.compile(rb'\bencrypt"?\s*[=:]\s*"[A-Za-z0-9+/]{22,}=*"')
# A shell, cron, sudo or logrotate reads these, and takes a carriage return for a part of the last word.
STRICT = re.compile(
    r"etc/(crontab|(cron\.[a-z]+|default|logrotate\.d|profile\.d|sudoers\.d|sysconfig)/[^/]+)|.*\.(ba)?sh"
)
SHELL = re.compile(rb"#![^\n]*\b(ba|da|a)?sh\b")
CRLF = re.compile(rb"\r\n")
WIDE = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def render_overlay(
    settings: Settings,
    work: Workspace,
    *,
    ours: Collection[str],
    day: str,
    mounted: Iterable[str] = (),
    suspects: Suspects | None = None,
) -> list[Rendered]:
    """Return the overlay's files; one BuildError has every mistake.

    ``ours`` are the paths of the package's other files, also of those that the settings switch off. ``mounted`` are
    the paths of the host that applications mount. A caller with ``suspects`` prints the advice for them.
    """
    if not settings.overlay.directory:
        return []
    with collecting(settings, work, suspects) as own:
        return _render(settings, work, own, ours=ours, day=day, mounted=mounted)


def _render(
    settings: Settings, work: Workspace, suspects: Suspects, *, ours: Collection[str], day: str, mounted: Iterable[str]
) -> list[Rendered]:
    directory = work.project / settings.overlay.directory
    _refuse_outputs(directory, work)
    variables = template_variables(settings) | {"day": day}
    reserved = RESERVED | (DAEMON_JSON if settings.docker.dns == "daemon" else {})
    modes = {host_path(path): int(mode, 8) for path, mode in settings.overlay.modes.items()}
    replacing = {host_path(path) for path in settings.overlay.replace}
    found = list_overlay(directory)
    _refuse_other_build(found, work.shown(directory))
    # A template must not include a file that was refused, such as a pipe or a link out of the directory.
    readable = {file.name for file in found if not file.fault}
    host_links = _host_links(found)
    origins: dict[str, str] = {}
    files: dict[str, Rendered] = {}
    mistakes = Mistakes()
    for file in found:
        if not file.fault and _is_partial(file):
            continue
        path, origin = _target(file), _printable(work.shown(directory / file.name))
        with mistakes.collected():
            _refuse_twice(path, origin, origins)
            if file.fault and path not in host_links:
                raise BuildError(f"{origin}: {file.fault}")
            for reason, remedy in _collisions(path, ours, reserved):
                raise BuildError(f"{origin}: {reason}", hint=remedy)
            content: Content = b"" if file.fault else directory / file.name
            if _is_template(file) and not file.fault:
                shown = work.shown(directory)
                content = render_own_template(directory, file.name, variables, shown=shown, readable=readable).encode()
            mistakes.errors += _secrets(path, origin, content, suspects)
            mode = modes.get(path, 0o755 if file.is_executable else 0o644)
            files[path] = Rendered(path=path, content=content, mode=mode, origin=origin, replaces=path in replacing)
            mistakes.errors += check_line_ends(files[path])
    mistakes.errors += refuse_secret_files(work, directory, found, suspects, lambda _: TO_SECRETS)
    mistakes.errors += _nested(origins)
    mistakes.errors += _unused("modes", settings.overlay.modes, origins)
    mistakes.errors += _unused("replace", settings.overlay.replace, origins)
    mistakes.refuse()
    if any(file.link or file.copied_directory for file in found):
        _keep_links(files, found, work.shown(directory), [host_path(path) for path in mounted])
    _keep_host_links(files, host_links)
    return list(files.values())


def _host_links(found: Collection[Found]) -> dict[str, Found]:
    """Return the symlinks that reach their target only on a host, by their paths there, each after its target.

    They name /dev/null, or a file of the overlay by its absolute path or by the name that its template gives it.
    """
    known = {symlinks.NULL, *(_target(file) for file in found if not file.fault and not _is_partial(file))}
    waiting = [file for file in found if file.fault and file.link]
    links: dict[str, Found] = {}
    while ready := {_target(file): file for file in waiting if _named_by(file) in known}:
        links |= ready
        known.update(ready)
        waiting = [file for file in waiting if _target(file) not in ready]
    return links


def _named_by(file: Found) -> str:
    return host_path(symlinks.link_target(file.name, file.link))


def _keep_host_links(files: dict[str, Rendered], links: Mapping[str, Found]) -> None:
    for path, file in links.items():
        target = files.get(_named_by(file), Rendered(path=symlinks.NULL, content=b""))
        text = f"/{target.path}" if file.link.startswith("/") else symlinks.relative_link(path, target.path)
        files[path] = replace(files[path], content=target.content, mode=target.mode, link=text)


def _keep_links(files: dict[str, Rendered], found: Iterable[Found], shown: str, mounted: Collection[str]) -> None:
    """Turn the copies that were read through symlinks into symlinks again, or give them their notes."""
    shipped = {file.name: file for file in found if not file.fault and not _is_partial(file)}
    for file in shipped.values():
        path = _target(file)
        if file.copied_directory:
            note = symlinks.copy_note(f"{shown}/{file.copied_directory}", symlinks.TO_DIRECTORY)
            files[path] = replace(files[path], note=note)
        if file.link:
            # A chain stays a chain, unless its next step is not installed.
            step = shipped.get(symlinks.link_target(file.name, file.link))
            target = step if step and step.source == file.source else shipped.get(file.source)
            files[path] = symlinks.linked(files[path], files[_target(target)] if target else None, mounted)


def _is_partial(file: Found) -> bool:
    return PurePosixPath(file.name).match(PARTIAL)


def render_lists(files: list[Rendered]) -> list[Rendered]:
    """Return the lists of the overlay's files and of their symlinks, if there are any."""
    # dpkg has no digest of a symlink, so the deploy sees another target only by the second list.
    texts = {LIST: overlay_list(file.as_entry() for file in files), _SYMLINKS: symlinks.link_list(files)}
    return [Rendered(path=path, content=text.encode()) for path, text in texts.items() if text]


def overlay_list(entries: Iterable[Entry]) -> str:
    """Return a line for each file of the overlay: whether a host keeps its own, the SHA-256 and the path."""
    own = sorted((each for each in entries if each.is_of_overlay), key=lambda each: each.path)
    return "".join(f"{'keep' if each.is_conffile else 'replace'} {each.sha256} /{each.path}\n" for each in own)


def host_path(path: str) -> str:
    """Return a path as the package has it: without the first slash, and with /bin, /sbin and /lib below /usr."""
    plain = posixpath.normpath(path).lstrip("/")
    return f"usr/{plain}" if plain.startswith(MERGED) else plain


def _is_template(file: Found) -> bool:
    return PurePosixPath(file.name).suffix == TEMPLATE_SUFFIX


def _target(file: Found) -> str:
    return host_path(file.name.removesuffix(TEMPLATE_SUFFIX) if _is_template(file) else file.name)


def _printable(text: str) -> str:
    return text if text.isprintable() else repr(text)


def _refuse_outputs(directory: Path, work: Workspace) -> None:
    for output in (work.build, work.dist):
        if output.resolve().is_relative_to(directory.resolve()):
            raise BuildError(
                f"overlay.directory: {work.shown(directory)} contains {work.shown(output)}, which the build writes",
                hint='put the files for the hosts into a directory of their own, such as "files"',
            )


def _refuse_other_build(found: Iterable[Found], shown: str) -> None:
    for file in found:
        above, is_output, _ = f"/{file.name}".partition("/build/cdh/")
        if is_output:
            place = _printable(f"{shown}{above}")
            raise BuildError(
                f"{place}/build: is the output of a build that ran there", hint=f"remove it, and {place}/dist"
            )


def _refuse_twice(path: str, origin: str, origins: dict[str, str]) -> None:
    other = origins.setdefault(path, origin)
    if other != origin:
        raise BuildError(f"{other} and {origin}: both are /{path} on a host", hint="remove one of them")


def _nested(origins: Mapping[str, str]) -> Iterator[BuildError]:
    """Yield an error for each file whose path is also the directory of another one, as with a.j2 and a/b."""
    parents = {str(parent) for path in origins for parent in PurePosixPath(path).parents}
    for path in sorted(parents & set(origins)):
        yield BuildError(f"{origins[path]}: /{path} is also a directory of the overlay", hint=RENAME)


def _collisions(path: str, ours: Collection[str], reserved: Mapping[str, tuple[str, str]]) -> Iterator[tuple[str, str]]:
    """Yield the reasons why the overlay cannot have a file at this path, each with its remedy."""
    for other, (reason, remedy) in reserved.items():
        if f"{path}/".startswith(f"{other}/"):
            yield f"/{other} {reason}", remedy
    for other in ours:
        if f"{path}/".startswith(f"{other}/"):
            yield f"/{other} is a file of {PROJECT}", f"{RENAME}, or change ours by the settings"
    # A file in /etc would hide ours, and user data writes ours there.
    for packaged, local in MOVED.items():
        if path.startswith(local) and (hidden := packaged + path.removeprefix(local)) in ours:
            yield f"/{path} would replace /{hidden}, a file of {PROJECT}", "write a drop-in with a name of your own"
    if any(f"{other}/".startswith(f"{path}/") for other in (*ours, *reserved, *SYSTEM_DIRECTORIES)):
        yield f"/{path} is a directory on a host", "make it a directory, and put your file into it"


def _secrets(path: str, origin: str, content: Content, suspects: Suspects) -> Iterator[BuildError]:
    """Yield the errors for the secrets in a file. The secrets of a cluster are never harmless."""

    def error(line: int, what: str) -> BuildError:
        return BuildError(f"{origin}:{line}: contains {what}, and {PUBLIC}", hint=TO_SECRETS)

    def find(pattern: re.Pattern[bytes]) -> int:
        return next(find_lines(content, pattern), 0)

    is_env = is_env_file(path) or path.startswith(ENV_FILES)
    if line := find(JOIN_TOKEN):
        suspects.never(origin)
        yield error(line, "a join token")
    elif path.startswith("etc/consul.d/") and (line := find(GOSSIP_KEY)):
        suspects.never(origin)
        yield error(line, "a gossip key")
    elif line := find(PRIVATE_KEY):
        yield from suspects.file(origin, error(line, "a private key"))
    # A .env is refused by its name.
    elif is_env and PurePosixPath(path).name != ".env" and not suspects.is_harmless(origin):
        for name, line in secrets_of_env_file(read_content(content)).items():
            yield from suspects.variables([name], error(line, f"a secret in {name}"))


def _unused(setting: str, paths: Iterable[str], origins: Mapping[str, str]) -> Iterator[BuildError]:
    for key in paths:
        if host_path(key) not in origins:
            near = difflib.get_close_matches(host_path(key), origins, n=1)
            hint = f'did you mean "/{_printable(near[0])}"?' if near else "write the file's path on the host"
            yield BuildError(f"overlay.{setting}: {key!r} is not a file of the overlay", hint=hint)


def check_line_ends(file: Rendered) -> Iterator[BuildError]:
    """Yield an error for a script or a table with Windows line ends or a byte order mark."""
    head = read_content(file.content, 256)
    first = head.removeprefix(codecs.BOM_UTF8).partition(b"\n")[0]
    is_strict = bool(STRICT.fullmatch(file.path) or SHELL.match(first))
    if not is_strict and not (first.startswith(b"#!") and file.mode & 0o100):
        return
    if head.startswith((codecs.BOM_UTF8, *WIDE)):
        reason = "begins with a byte order mark, so a host cannot run or read it"
        yield BuildError(f"{file.origin}:1: {reason}", hint="save it as UTF-8 without that mark")
    # Other interpreters accept such line ends, but the kernel does not in the first line.
    elif (line := next(find_lines(file.content, CRLF), 0)) and (line == 1 or is_strict):
        hint = "save it with Unix line ends (LF); the line `* text=auto eol=lf` in .gitattributes keeps them"
        yield BuildError(f"{file.origin}:{line}: ends with CRLF, so a host cannot run or read it", hint=hint)
