"""Restart the unit of each application that has changed, and wait for the result."""

from __future__ import annotations

import os
import time

from host_program.applications import project, selection, way_back
from host_program.applications.project import Application
from host_program.settings import Host
from host_program.system import changes, systemd
from host_program.system.changes import Change
from host_program.system.output import Failure
from host_program.system.process import run

SUBJECT = "application"
# Asking systemd starts two programs, which slow the update down. So the unit's step is read for so many pauses between.
PAUSE, PAUSES = 0.1, 10


def outdated(host: Host) -> list[Application]:
    """Return the applications whose unit has to run: they are new, changed, stopped, or no longer wanted."""
    names = sorted({*project.shipped(host), *project.started(host)})
    every = [Application(host, name) for name in project.in_order(host, names)]
    units = systemd.show(*(each.unit for each in every), seconds=30) if every else {}

    def is_outdated(application: Application) -> bool:
        unit, fingerprint = (
            units.get(application.unit) or systemd.Unit(application.unit),
            selection.wanted_fingerprint(application),
        )
        if unit.is_masked or not (fingerprint or application.started.exists(host) or application.requested.read(host)):
            return False
        # Release 0.4.0 has kept no memory, and may have left a container with a former secret.
        is_due = unit.sub == "exited" and not (fingerprint and application.memory.exists(host))
        # A removal may have been refused for the sake of data that has been moved since.
        is_due = is_due or (unit.is_failing and not fingerprint)
        is_due = is_due or (bool(os.environ.get(way_back.FORMER)) and _has_miscopied_files(application))
        return fingerprint != application.requested.read(host) or unit.active not in systemd.UP or is_due

    # A removal comes first, because the application that takes its place waits for it.
    return sorted(filter(is_outdated, every), key=lambda each: each.name in selection.selected(host))


def _has_miscopied_files(application: Application) -> bool:
    from host_program.applications import copy_plan  # noqa: PLC0415 - only an upgrade reads the files

    return bool(copy_plan.find_miscopied(application))


def restart(application: Application) -> Change:
    """Return the change that lets the unit start, update or remove the application, without waiting for it."""
    host, fingerprint = application.host, selection.wanted_fingerprint(application)

    def request() -> None:
        application.error.remove(host)
        # It counts as started already, because the next apply would otherwise interrupt it.
        changes.execute(changes.write(host, SUBJECT, application.requested, fingerprint.encode(), mode=0o600))
        done = run("systemctl", "--no-block", "restart", application.unit, seconds=30)
        if not done.is_ok:
            application.requested.remove(host)
            raise Failure(f"cannot start {application.unit}: {done.err.strip()}")

    verb = "remove" if not fingerprint else "update" if application.started.exists(host) else "start"
    return Change(SUBJECT, f"{verb} the application {application.name}", request)


def wait(applications: list[Application], seconds: float) -> bool:
    """Report what becomes of applications whose units were restarted; return False if an attempt has failed."""
    if not applications:
        return True
    from host_program.applications import outcome  # noqa: PLC0415 - most runs update no application

    end = time.monotonic() + seconds
    results = [outcome.report(application, _result(application, end)) for application in applications]
    outcome.report_left_data(applications[0].host)
    return all(results)


def _result(application: Application, end: float) -> systemd.Unit | None:
    while time.monotonic() < end:
        unit = systemd.show(application.unit, seconds=30).get(application.unit)
        if unit and not unit.has_job and (unit.sub == "exited" or unit.is_failing or unit.is_stopped):
            return unit
        _pause(application)
    return None


def _pause(application: Application) -> None:
    from host_program.applications import progress  # noqa: PLC0415 - most runs update no application

    for _ in range(PAUSES):
        time.sleep(PAUSE)
        if progress.last_step(application) == progress.DONE:
            return
