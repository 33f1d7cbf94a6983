"""Keep the services of a Compose project out of DNS while its unit replaces them.

Consul's maintenance ends with a service's container, so it cannot hold the next one back.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from host_program import state
from host_program.containers.registrar.keys import read_labels
from host_program.settings import Host
from host_program.system import changes

PROJECT, SERVICE = "com.docker.compose.project", "com.docker.compose.service"


def services(host: Host, project: str) -> set[str]:
    """Return the services of a project that are held back."""
    return set(state.APPLICATION_HELD(project).read(host).split())


def add(host: Host, project: str, names: Iterable[str]) -> None:
    """Hold these services back as well."""
    text = " ".join(sorted(services(host, project).union(names)))
    changes.execute(changes.write(host, "application", state.APPLICATION_HELD(project), text.encode()))


def release(host: Host, project: str) -> None:
    """Hold no service of the project back."""
    state.APPLICATION_HELD(project).remove(host)


def project_of(container: dict[str, Any]) -> str:
    """Return a container's Compose project; empty if it has none that can be part of a file's name."""
    project = read_labels(container).get(PROJECT, "")
    return project if "/" not in project and project.isprintable() else ""


def has(host: Host, container: dict[str, Any]) -> bool:
    """Return whether a container is held back."""
    project = project_of(container)
    return bool(project) and read_labels(container).get(SERVICE) in services(host, project)
