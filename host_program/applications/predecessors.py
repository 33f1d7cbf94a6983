"""Find the data that an application without containers may have had under another name."""

from __future__ import annotations

import re
from collections.abc import Iterator

from host_program.applications import left_data, project, serving, storage
from host_program.applications.compose import Config
from host_program.applications.mounts import Mount
from host_program.applications.project import Application
from host_program.containers.registrar import UnansweredError, held
from host_program.system import docker
from host_program.system.process import timeout_factor

TAG = re.compile("(:[^/@]*)?(@.*)?$")


def find(application: Application, config: Config, known: list[Mount]) -> Iterator[tuple[str, Mount]]:
    """Yield such storage with the name of its project; ``known`` is what the application is remembered to have."""
    host, name = application.host, application.name
    # A removal records its data before it removes its containers, so this order misses none.
    for other in project.dropped(host):
        yield from ((other.name, each) for each in storage.of_application(other, serving.containers(other)))
    left, shipped = left_data.read(host), project.shipped(host)
    for source, each in left.items():
        if each.target and not each.heir and (each.application == name or each.application not in shipped):
            yield each.application, Mount("", source, each.target, is_writable=True)
    if not known:
        # After `docker compose down`, nothing tells where a project has mounted its volumes.
        volumes = (each for each in storage.volumes_of(application) if each not in left)
        yield from ((name, Mount("", each, "", is_writable=True)) for each in volumes)
    if not application.started.exists(host):
        yield from _of_twins(application, config)


def _of_twins(application: Application, config: Config) -> Iterator[tuple[str, Mount]]:
    """Yield the storage of projects that somebody has started by hand with the same services and images."""
    wanted = {(name, TAG.sub("", each["image"])) for name, each in config["services"].items()}
    listed = docker.ask_socket(application.host, "/containers/json?all=1", seconds=docker.SECONDS * timeout_factor())
    if not isinstance(listed, list):
        raise UnansweredError("Docker does not answer")
    names = {(each.get("Labels") or {}).get(held.PROJECT, "") for each in listed}
    for name in sorted(each for each in names if each and is_foreign(application, each)):
        containers = serving.containers(Application(application.host, name))
        if {(serving.label(each, held.SERVICE), TAG.sub("", each["Config"]["Image"])) for each in containers} == wanted:
            yield from ((name, each) for each in storage.of_containers(application, containers))


def is_foreign(application: Application, name: str) -> bool:
    """Return whether a Compose project is neither this application, nor one that the package has ever started."""
    return name != application.name and not Application(application.host, name).copied.exists(application.host)
