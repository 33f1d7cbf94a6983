"""Look at the applications that this host is to run."""

from __future__ import annotations

from typing import NamedTuple

from host_program.applications import project
from host_program.applications.project import Application
from host_program.settings import Host
from host_program.system import docker, systemd
from host_program.system.systemd import Unit


class Seen(NamedTuple):
    """An application: its unit, and whether that waits for another one; then what only root can see.

    ``error`` is why its unit did not start the containers, with the ``remedy``. ``is_current``: they were started with
    today's files and secrets. ``fault`` is why they do not serve, ``container`` the one concerned, and ``is_starting``
    whether that is usual during a start.
    """

    name: str
    unit: Unit
    is_queued: bool = False
    error: str = ""
    remedy: str = ""
    is_current: bool = False
    fault: str = ""
    container: str = ""
    is_starting: bool = False


def look(host: Host, *, is_root: bool) -> tuple[Seen, ...]:
    """Return the selected applications."""
    applications = [Application(host, name) for name in project.selected(host)]
    units = systemd.show(*(each.unit for each in applications)) if applications else {}
    seen = [
        Seen(each.name, units.get(each.unit) or Unit(each.unit), systemd.has_job(each.unit)) for each in applications
    ]
    return tuple(map(_inside, applications, seen)) if is_root else tuple(seen)


def _inside(application: Application, seen: Seen) -> Seen:
    from host_program.applications import serving  # noqa: PLC0415 - most hosts have no application
    from host_program.containers.registrar import UnansweredError  # noqa: PLC0415

    error, _, remedy = application.error.read(application.host).partition("\n")
    record = application.record()
    seen = seen._replace(error=error, remedy=remedy)
    if record is None:
        return seen._replace(fault="has not been started")
    seen = seen._replace(is_current=record.fingerprint == application.fingerprint())
    try:
        faults = (
            serving.faults(application, record.services) if docker.may_ask() else [serving.Fault("Docker is stopped")]
        )
    except UnansweredError as unanswered:
        return seen._replace(fault=str(unanswered))
    if not faults:
        return seen
    return seen._replace(fault=faults[0].with_log(), container=faults[0].container, is_starting=faults[0].is_starting)
