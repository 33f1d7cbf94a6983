"""Let an application wait for those that are being removed, and for those that cdh.toml lists before it."""

from __future__ import annotations

import time
from collections.abc import Callable

from host_program.applications import project
from host_program.applications.project import Application
from host_program.system import systemd
from host_program.system.process import timeout_factor

# An earlier application may itself wait for a later one, so the order holds only for so long.
EARLIER_SECONDS, REMOVAL_SECONDS = 60.0, 900.0
PAUSE = 0.3


def wait(application: Application, announce: Callable[[str], None]) -> None:
    """Return when the others serve, are removed, or have failed; ``announce`` gets each one that is awaited."""
    host, selected = application.host, project.selected(application.host)
    names = project.in_order(host, selected)
    # A renamed application holds the ports, the container names and the data.
    limits = {name: REMOVAL_SECONDS for name in project.started(host) if name not in selected}
    limits |= dict.fromkeys(
        names[: names.index(application.name)] if application.name in names else (), EARLIER_SECONDS
    )
    for name, seconds in limits.items():
        end = time.monotonic() + seconds * timeout_factor()
        while _is_at_work(Application(host, name).unit) and time.monotonic() < end:
            announce(name)
            time.sleep(PAUSE)


def _is_at_work(name: str) -> bool:
    unit = systemd.show(name).get(name)
    return bool(unit and unit.is_running and not unit.restarts) or systemd.has_job(name)
