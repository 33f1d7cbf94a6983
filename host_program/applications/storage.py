"""Find out which storage an application's containers have, and whether a volume or a path holds data."""

from __future__ import annotations

import os
from typing import Any

from host_program.applications import compose, memory, serving
from host_program.applications.compose import Config
from host_program.applications.mounts import Mount
from host_program.applications.project import Application, read_list
from host_program.applications.serving import Container
from host_program.applications.stored_data import digest_of, files_below
from host_program.containers.data_paths import NO_DATA, is_disposable, source_of
from host_program.containers.registrar import engine, held


def may_be_data(application: Application, source: str) -> bool:
    """Return False for a socket, a device or the host's own state."""
    return not NO_DATA.fullmatch(source.removeprefix(application.host.root))


def of_containers(application: Application, containers: list[Container]) -> list[Mount]:
    """Return the volumes and paths in which these containers can keep data."""
    return [
        Mount(serving.label(container, held.SERVICE), source_of(each), each["Destination"], is_writable=True)
        for container in containers
        for each in container.get("Mounts") or ()
        if each.get("RW") and each["Type"] in {"bind", "volume"} and may_be_data(application, source_of(each))
    ]


def of_application(application: Application, containers: list[Container]) -> list[Mount]:
    """Return the same, with what each service had whose containers somebody has removed."""
    present = {serving.label(each, held.SERVICE) for each in containers}
    remembered = (Mount(*each) for each in memory.read(application).storage)
    return [*of_containers(application, containers), *(each for each in remembered if each.service not in present)]


def volumes_of(application: Application, seconds: float = compose.SECONDS) -> list[str]:
    """Return the named volumes that Compose has created for an application."""
    label = f"--filter=label={held.PROJECT}={application.name}"
    return compose.docker(application, "volume", "ls", "--quiet", label, seconds=seconds).split()


def declared_by(application: Application, image: str) -> set[str]:
    """Return the paths at which an image asks for a volume."""
    described = engine.look_up(application.host, f"/images/{image}/json") or {}
    return {target.rstrip("/") for target in (described.get("Config") or {}).get("Volumes") or ()}


def find_image_volumes(services: Config, declared: dict[str, set[str]]) -> list[str]:
    """Return where services keep data in a volume that only their image declares, each as SERVICE:PATH."""
    found = []
    for name, service in services.items():
        mounted = {each["target"] for each in service.get("volumes") or ()}
        mounted |= {each.partition(":")[0] for each in service.get("tmpfs") or ()}
        targets = declared[name] - {each.rstrip("/") for each in mounted}
        found += [f"{name}:{each}" for each in sorted(targets) if not is_disposable(service.get("labels") or {}, each)]
    return found


def directory_of(volume: dict[str, Any]) -> str:
    """Return the directory with a volume's files; empty if a driver or a server provides them."""
    options = volume.get("Options") or {}
    if volume["Driver"] != "local":
        return ""
    return str(options["device"] if "bind" in options.get("o", "") else "" if options else volume["Mountpoint"])


def holds_data(application: Application, source: str, below: str = "") -> bool:
    """Return whether a volume or a path has a file that is not the package's; unknown storage counts as full."""
    if not source.startswith("/"):
        volume = engine.look_up(application.host, f"/volumes/{source}")
        if not volume or (volume.get("Options") or {}).get("type") == "tmpfs":
            return False
        path = directory_of(volume)
        return not path or any(files_below(path + below))
    lists = (read_list(application.host.path(path)) for path in (f"{application.shipped}.files", application.copied))
    shipped = {(os.path.basename(name), entry.split()[1]) for each in lists for name, entry in each.items()}
    names = {name for name, _ in shipped}
    files = ((os.path.basename(path), path) for path in files_below(source + below) if os.path.isfile(path))
    return any(name != ".env" and (name not in names or (name, digest_of(path)) not in shipped) for name, path in files)
