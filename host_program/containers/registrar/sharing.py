"""Find names that several Compose projects share only because their images or services are called the same."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator

from host_program.consul.admin.instances import AT_ONCE, Reader
from host_program.containers.registrar.contract import Service, fold
from host_program.settings import SET, Host
from host_program.system.output import Failure, shorten
from host_program.system.threads import for_each

PROJECT = "docker-project"
SECONDS = 2.0


def notes(host: Host, services: Collection[Service]) -> Iterator[str]:
    """Yield a line for each name that a container here has by default, and that another project has on any host."""
    projects: dict[str, set[str]] = {fold(each.name): set() for each in services if _is_by_default(each)}
    for service in services:
        if PROJECT in service.meta and fold(service.name) in projects:
            projects[fold(service.name)].add(service.meta[PROJECT])
    reader = Reader(host, SECONDS)

    def add_others(name: str) -> None:
        # A catalogue that cannot be read has a note of its own.
        with contextlib.suppress(Failure, KeyError, TypeError, AttributeError):
            projects[name] = projects[name] | {
                each.meta[PROJECT] for each in reader.named(name) if PROJECT in each.meta
            }

    for_each(add_others, list(projects), at_once=AT_ONCE, seconds=2 * SECONDS)
    options = f"{host.values['REGISTRATOR_OPTIONS']} -name-from project-service".strip()
    for name, owners in sorted(projects.items()):
        if len(owners) > 1:
            yield (
                f"{name} is the name of containers of several projects ({shorten(', '.join(sorted(owners)))}), so a "
                f"look-up may get any of them; set SERVICE_NAME, or: {SET} REGISTRATOR_OPTIONS='{options}'"
            )


def _is_by_default(service: Service) -> bool:
    return PROJECT in service.meta and not service.is_named
