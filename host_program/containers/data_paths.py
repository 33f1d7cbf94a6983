"""Decide which mounts of a container can have data. The builder uses this as well."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from host_program.system.output import PROGRAM

ANONYMOUS = re.compile("[0-9a-f]{64}")
# Sockets, devices and the host's own state, which people often mount without :ro.
NO_DATA = re.compile(r"/(dev|proc|sys|run|var/run)(/.*)?|/etc/(localtime|timezone)|.*\.sock(et)?")
# Log shippers, monitors and backup tools mount these. A directory in one of them may well be an application's.
OF_HOST = re.compile(
    r"/?|/(boot|etc|tmp|usr|var)|/usr/lib(/modules)?|/var/(cache|lib|log|log/journal|spool|tmp)"
    r"|/var/lib/docker(/containers|/volumes)?"
)
# The label of a service that names the paths in its containers whose files may be lost.
DISPOSABLE = f"{PROGRAM}.disposable"
TEMPORARY = ("/run", "/tmp", "/var/run", "/var/tmp")  # noqa: S108 - nothing is written there


def is_below(path: str, top: str) -> bool:
    """Return whether a path is ``top`` itself, or lies in it."""
    return f"{path}/".startswith(f"{top.rstrip('/')}/")


def is_disposable(labels: Mapping[str, str], target: str) -> bool:
    """Return whether a path in a container with these labels may lose its files."""
    return any(is_below(target, each) for each in (*TEMPORARY, *labels.get(DISPOSABLE, "").replace(",", " ").split()))


def source_of(mount: dict[str, Any]) -> str:
    """Return the volume or the path of a mount that Docker describes."""
    return str(mount.get("Name") or mount.get("Source"))


def name_of(source: str) -> str:
    """Return what messages call a volume or a path."""
    return source if source.startswith("/") else f"the volume {source}"


def _may_be_data(source: str) -> bool:
    is_emptied_at_boot = is_below(source, "/tmp")  # noqa: S108 - nothing is written there
    return not (NO_DATA.fullmatch(source) or OF_HOST.fullmatch(source) or is_emptied_at_boot)


def of_container(container: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the mounts that have a container's data. A job has none in an anonymous volume, which a prune deletes."""
    labels, settings = container["Config"].get("Labels") or {}, container.get("HostConfig") or {}
    is_lasting = (settings.get("RestartPolicy") or {}).get("Name") in {"always", "unless-stopped"}
    is_job = not (is_lasting or settings.get("PortBindings"))
    return [
        mount
        for mount in container.get("Mounts") or ()
        if mount.get("RW") and mount["Type"] in {"bind", "volume"} and not is_disposable(labels, mount["Destination"])
        if _may_be_data(source := source_of(mount))
        if not (is_job and ANONYMOUS.fullmatch(source))
    ]
