"""Decide whether a remedy may set aside or delete a volume or a path: it must be the application's, and unused."""

from __future__ import annotations

import os

from host_program.applications import memory, project, storage
from host_program.applications.project import Application
from host_program.containers import data_paths
from host_program.containers.data_paths import OF_HOST
from host_program.containers.registrar import UnansweredError, engine, held
from host_program.settings import Host
from host_program.system import docker
from host_program.system.process import timeout_factor


def is_of_host(host: Host, path: str) -> bool:
    """Return whether a path is one of the operating system's own directories, which are no application's data."""
    return path.startswith("/") and bool(OF_HOST.fullmatch(os.path.realpath(path).removeprefix(host.root)))


def locate(host: Host, source: str) -> str:
    """Return the real path of a volume or a path; the name of a volume whose files cannot be seen."""
    volume = None if source.startswith("/") else engine.look_up(host, f"/volumes/{source}")
    path = (volume and storage.directory_of(volume)) or source
    return os.path.realpath(path) if path.startswith("/") else path


def is_own(application: Application, source: str) -> bool:
    """Return whether storage is in the application's directory, or is a volume that Docker has created for it."""
    host = application.host
    volume = None if source.startswith("/") else engine.look_up(host, f"/volumes/{source}")
    if volume and not volume.get("Options"):
        owner = (volume.get("Labels") or {}).get(held.PROJECT)
        return owner == application.name or bool(data_paths.ANONYMOUS.fullmatch(source))
    return data_paths.is_below(locate(host, source), os.path.realpath(host.path(application.directory)))


def find_used(host: Host) -> set[str]:
    """Locate all that a container mounts, even a stopped one, and that an application needs for a removed one."""
    listed = docker.ask_socket(host, "/containers/json?all=1", seconds=docker.SECONDS * timeout_factor())
    if not isinstance(listed, list):
        raise UnansweredError("Docker does not answer")
    mounts = (mount for container in listed for mount in container.get("Mounts") or ())
    sources = {data_paths.source_of(each) for each in mounts if each["Type"] in {"bind", "volume"}}
    sources.update(each[1] for name in project.started(host) for each in memory.read(Application(host, name)).storage)
    return {place for place in (locate(host, each) for each in sources) if not is_of_host(host, place)}


def overlaps(path: str, other: str) -> bool:
    """Return whether two paths are the same, or one lies in the other."""
    return data_paths.is_below(path, other) or data_paths.is_below(other, path)
