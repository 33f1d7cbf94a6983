"""Let an application wait for those that are being removed, and for those that cdh.toml lists before it."""

from __future__ import annotations

import time
from collections.abc import Callable

from host_program.applications import progress, project, selection
from host_program.applications.project import Application
from host_program.system import systemd
from host_program.system.process import timeout_factor, wait_until

# An earlier application may itself wait for a later one, so the order holds only for so long.
EARLIER_SECONDS, REMOVAL_SECONDS = 60.0, 900.0
# Asking systemd starts a program, and many units may wait. So they read the step for so many pauses in between.
PAUSE, PAUSES = 0.3, 30


def wait(application: Application, announce: Callable[[str], None]) -> None:
    """Return when the others serve, are removed, or have failed; ``announce`` gets each one that is awaited."""
    host, selected = application.host, selection.selected(application.host)
    names = project.in_order(host, selected)
    # A renamed application holds the ports, the container names and the data.
    limits = {name: REMOVAL_SECONDS for name in project.started(host) if name not in selected}
    limits |= dict.fromkeys(
        names[: names.index(application.name)] if application.name in names else (), EARLIER_SECONDS
    )
    for name, seconds in limits.items():
        other, end = Application(host, name), time.monotonic() + seconds * timeout_factor()
        while _is_at_work(other.unit, is_removal=name not in selected) and time.monotonic() < end:
            announce(name)
            if _sees_it_finish(other):
                break


def _sees_it_finish(other: Application) -> bool:
    """Watch a unit's step for some seconds. A step "done" from the beginning is of its former run, or of a removal."""
    if progress.last_step(other) == progress.DONE:
        time.sleep(PAUSE)
        return False
    return wait_until(lambda: progress.last_step(other) == progress.DONE, PAUSE * PAUSES, PAUSE)


def _is_at_work(name: str, *, is_removal: bool) -> bool:
    unit = systemd.show(name).get(name)
    return bool(unit and (unit.has_job or (unit.is_running and (is_removal or not unit.restarts))))
