"""Look at the unit and the containers of each application on this host."""

from __future__ import annotations

from typing import NamedTuple

from host_program.applications import selection
from host_program.applications.project import Application, Difference
from host_program.applications.way_back import WayBack, find
from host_program.settings import Host
from host_program.system import docker, systemd
from host_program.system.systemd import Unit

NOT_STARTED = "has not been started"


class Seen(NamedTuple):
    """An application: its unit, and then what only root can see.

    ``error`` is why its unit did not start the containers, with the ``remedy``. ``is_current``: they were started with
    today's files and secrets. ``fault`` is why they do not serve, ``container`` the one concerned, and ``is_starting``
    whether that is usual during a start. ``awaited`` is what its unit waits for before all containers are started.
    ``is_stopped``: somebody has stopped what ``error`` names, and ``remedy`` starts it again.
    """

    name: str
    unit: Unit
    error: str = ""
    remedy: str = ""
    is_current: bool = False
    fault: str = ""
    container: str = ""
    is_starting: bool = False
    awaited: str = ""
    differences: tuple[Difference, ...] = ()
    way_back: WayBack = WayBack()
    is_stopped: bool = False


def probe_applications(host: Host, *, is_root: bool) -> tuple[Seen, ...]:
    """Return the selected applications."""
    applications = [Application(host, name) for name in selection.selected(host)]
    units = systemd.show(*(each.unit for each in applications)) if applications else {}
    seen = [Seen(each.name, units.get(each.unit) or Unit(each.unit)) for each in applications]
    return tuple(map(_inside, applications, seen)) if is_root else tuple(seen)


def _inside(application: Application, seen: Seen) -> Seen:
    # Most hosts have no application.
    from host_program.applications import differences, progress, serving, stopped  # noqa: PLC0415
    from host_program.containers.registrar import UnansweredError, data_guard  # noqa: PLC0415

    error, _, remedy = application.error.read(application.host).partition("\n")
    record = application.record()
    is_current = bool(record and record.fingerprint == application.fingerprint())
    seen = seen._replace(error=error, remedy=remedy, is_current=is_current, way_back=find(application))
    if not docker.may_ask():
        return seen._replace(fault="Docker is stopped" if record else NOT_STARTED)
    try:
        seen = seen._replace(awaited=progress.awaited(application, seen.unit))
        if record is None:
            return seen._replace(fault=NOT_STARTED)
        containers = serving.containers(application)
        if objection := data_guard.find_objection(application.host, application.name, containers, may_write=False):
            return seen._replace(error=objection.reason, remedy=objection.remedy, is_current=True, way_back=WayBack())
        faults = serving.faults(application, record.services)
        if is_current and not seen.awaited:
            seen = seen._replace(differences=tuple(differences.current(application, is_serving=not faults)))
        elif not seen.awaited:
            seen = seen._replace(differences=tuple(differences.of_files(application, containers)))
        stop = None if seen.unit.has_job else stopped.find(application, record.services, seen.unit)
    except UnansweredError as unanswered:
        return seen._replace(fault=str(unanswered))
    if stop:
        return seen._replace(
            is_stopped=True, error=stop.text, remedy=stop.remedy, fault=faults[0].text if faults else ""
        )
    # Compose would wait for ever for a job that Docker keeps restarting.
    if seen.awaited != progress.PREPARING and any(each.rank == serving.OF_RESTARTING_JOB for each in faults):
        seen = seen._replace(awaited="")
    if faults:
        text = serving.explained(application, faults[0])
        seen = seen._replace(fault=text, container=faults[0].container, is_starting=faults[0].is_starting)
    return seen
