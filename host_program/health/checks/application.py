"""Check the item "application": the containers of each application on this host run, are healthy and listen."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from host_program import state
from host_program.applications import project, selection
from host_program.applications.project import Application, Difference
from host_program.applications.way_back import WayBack, find
from host_program.health import codes
from host_program.health.finding import OK, Finding, broken, coded, ok, starting, warn, with_code
from host_program.settings import APPLY, SET, Host
from host_program.system import docker, systemd
from host_program.system.systemd import Unit

if TYPE_CHECKING:
    from host_program.health.facts import Facts

NOT_STARTED = "has not been started"
UNANSWERED = "the container engine does not answer"
CODES = {NOT_STARTED: codes.APPLICATION_NOT_STARTED, UNANSWERED: codes.APPLICATION_UNANSWERED}


class Seen(NamedTuple):
    """An application: its unit, and then what only root can see.

    ``error`` is why its unit did not start the containers, with the ``remedy``. ``is_current``: they were started with
    today's files and secrets. ``fault`` is why they do not serve, ``container`` the one concerned, and ``is_starting``
    whether that is usual during a start. ``awaited`` is what its unit waits for before all containers are started.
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


class Stopped(Seen):
    """An application that somebody has stopped; ``error`` says what, and ``remedy`` starts it again."""

    __slots__ = ()


def probe_applications(host: Host, *, is_root: bool) -> tuple[Seen, ...]:
    """Return the selected applications."""
    applications = [Application(host, name) for name in selection.selected(host)]
    units = systemd.show(*(each.unit for each in applications)) if applications else {}
    seen = [Seen(each.name, units.get(each.unit) or Unit(each.unit)) for each in applications]
    return tuple(map(_inside, applications, seen)) if is_root else tuple(seen)


def probe_left_data(host: Host, *, is_root: bool) -> tuple[Difference, ...]:
    """Return the applications that stay because of their data, and the data that others have left behind."""
    dropped = project.dropped(host) if is_root else ()
    errors = ((each.name, *each.error.read(host).partition("\n")) for each in dropped)
    staying = tuple(Difference(f"{name} is not removed: {text}", remedy) for name, text, _, remedy in errors if text)
    if not (is_root and state.LEFT_DATA.exists(host) and docker.may_ask()):
        return staying
    from host_program.applications import left_data  # noqa: PLC0415 - few hosts have any

    return (*staying, *left_data.warnings(host))


def _inside(application: Application, seen: Seen) -> Seen:
    # Most hosts have no application.
    from host_program.applications import differences, progress, serving, stopped  # noqa: PLC0415
    from host_program.containers.registrar import UnansweredError  # noqa: PLC0415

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
        faults = serving.faults(application, record.services)
        if is_current and not seen.awaited:
            seen = seen._replace(differences=tuple(differences.current(application, is_serving=not faults)))
        elif not seen.awaited:
            seen = seen._replace(differences=tuple(differences.of_files(application, serving.containers(application))))
        stop = None if seen.unit.has_job else stopped.find(application, record.services, seen.unit)
    except UnansweredError as unanswered:
        return seen._replace(fault=str(unanswered))
    if stop:
        return Stopped(*seen._replace(error=stop.text, remedy=stop.remedy, fault=faults[0].text if faults else ""))
    # Compose would wait for ever for a job that Docker keeps restarting.
    if seen.awaited != progress.PREPARING and any(each.rank == serving.OF_RESTARTING_JOB for each in faults):
        seen = seen._replace(awaited="")
    if not faults:
        return seen
    text = serving.explained(application, faults[0])
    return seen._replace(fault=text, container=faults[0].container, is_starting=faults[0].is_starting)


def check(facts: Facts) -> Iterator[Finding]:
    """Yield the lines of each application; its last line has its state."""
    if problem := project.key_problem(facts.host):
        yield broken(str(problem), f"{SET} {project.KEY}=NAME,NAME (or all, or none)")
    for seen in facts.applications:
        finding = _evaluate(facts, seen)
        serves = "serves, but " if finding.state == OK else ""
        lines = sorted((_of_difference(each, serves) for each in seen.differences), key=lambda each: each.state != OK)
        for each in lines if lines and serves else (*lines, finding):
            yield coded(each._replace(text=f"{seen.name}: {each.text}"), with_code(each).code, seen.name)
    # These lines name no application for programs, which would take it for one that serves.
    for sentence in facts.withheld:
        yield coded(ok(sentence), codes.APPLICATION_WITHHELD)


def _of_difference(difference: Difference, prefix: str) -> Finding:
    from host_program.applications import edits  # noqa: PLC0415 - most hosts have no application

    text = f"{prefix}{difference.text}"
    if isinstance(difference, edits.PossibleEdit):
        return coded(ok(f"{text}; {difference.remedy}"), codes.APPLICATION_WRITABLE)
    kinds = {edits.Edit: codes.APPLICATION_EDITED, edits.LostFiles: codes.APPLICATION_FILES_LOST}
    code = next((code for kind, code in kinds.items() if type(difference) is kind), "")
    return coded(warn(text, difference.remedy), code)


def _of_stopped(seen: Seen) -> Finding:
    """Return the finding of a stopped application. A service that may exit with 0 leaves no fault."""
    finding = broken(f"{seen.error}; {seen.fault}", seen.remedy) if seen.fault else warn(seen.error, seen.remedy)
    is_due = seen.unit.is_stopped or not seen.is_current
    return coded(finding, codes.APPLICATION_STOPPED_UNTIL_APPLY if is_due else codes.APPLICATION_STOPPED)


def _evaluate(facts: Facts, seen: Seen) -> Finding:
    unit = seen.unit
    if not facts.is_root:
        return warn("only root can check this", "sudo consul-docker-host check")
    if unit.is_masked:
        return broken(f"{unit.name} is masked", f"systemctl unmask {unit.name} && {APPLY}")
    if isinstance(seen, Stopped):
        return _of_stopped(seen)
    if seen.error:
        is_former = not (seen.fault or seen.is_current)
        # While Compose is at work, some containers are stopped or missing.
        is_new = seen.container and not seen.awaited and seen.container not in seen.error
        former = f"the former version still serves{seen.way_back.version and f' ({seen.way_back.version})'}"
        also = former if is_former else seen.fault if is_new else ""
        return broken("; ".join(filter(None, (seen.error, also))), seen.remedy + seen.way_back.advice)
    if unit.has_job or seen.awaited:
        awaited = seen.awaited or "its unit gets the images and starts the containers"
        return coded(starting(awaited), codes.APPLICATION_WORKING)
    return _of_containers(facts, seen)


def _of_containers(facts: Facts, seen: Seen) -> Finding:
    unit = seen.unit
    if seen.is_starting:
        return starting(seen.fault)
    if seen.container:
        then = seen.way_back.advice or f"; after a fix: docker restart {seen.container}"
        return broken(seen.fault, f"docker logs {seen.container}{then}")
    if seen.fault:
        remedy = f"systemctl restart {unit.name}" if facts.docker.is_answering else 'fix "docker" first'
        return coded(broken(seen.fault, remedy), CODES.get(seen.fault, ""))
    if unit.is_running or unit.is_failing:
        return coded(starting("its containers are ready, and its unit is about to finish"), codes.APPLICATION_FINISHING)
    if not seen.is_current:
        changed = warn("serves, but its files or secrets have changed since its start", APPLY)
        return coded(changed, codes.APPLICATION_OUTDATED)
    return ok("serves")
