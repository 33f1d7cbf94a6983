"""Print what has become of the applications that `apply` or the package manager has updated."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from host_program.applications import differences, edits, left_data, progress, selection, serving, way_back
from host_program.applications.project import Application, Difference
from host_program.containers.registrar import UnansweredError
from host_program.settings import Host
from host_program.system import docker, systemd
from host_program.system.output import PROGRAM, say, warn


def report(application: Application, unit: systemd.Unit | None) -> bool:
    """Print the result of a unit, which is None if it is still at work; return False if an attempt has failed."""
    name, back = application.name, way_back.find(application).advice
    if unit is None:
        warn(f"{name} does not serve yet: {_explain(application)}{back}")
        return True
    if unit.sub != "exited":
        reason = "; ".join(application.error.read(application.host).splitlines()) or _explain(application)
        result = "has not come up" if selection.wanted_fingerprint(application) else "is not removed"
        warn(f"{name} {result}, and systemd keeps trying: {reason}{back}")
        return False
    if selection.wanted_fingerprint(application):
        say(f"{name} serves")
        with contextlib.suppress(UnansweredError):
            found = differences.current(application)
            _warn((each for each in found if not isinstance(each, edits.PossibleEdit)), f"{name}: ")
    else:
        left = ", ".join(left_data.of_application(application))
        say(f"{name} does not run on this host any more{left and '; its data stays in '}{left}")
    return True


def report_left_data(host: Host) -> None:
    """Print the data that applications have left behind."""
    _warn(left_data.warnings(host) if docker.may_ask() else ())


def _explain(application: Application) -> str:
    """Return what the unit waits for, or else the first fault of the containers."""
    unit, record = systemd.show(application.unit).get(application.unit), application.record()
    with contextlib.suppress(UnansweredError):
        if unit and (text := progress.awaited(application, unit)):
            return text
        for fault in serving.faults(application, record.services) if record and docker.may_ask() else ():
            return serving.explained(application, fault)
    return f"see {PROGRAM} check"


def _warn(found: Iterable[Difference], prefix: str = "") -> None:
    for each in found:
        warn(f"{prefix}{each.text} -> {each.remedy}")
