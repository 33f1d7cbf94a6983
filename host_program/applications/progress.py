"""Tell `check` and `apply` how far an application's unit has come, and what it waits for."""

from __future__ import annotations

import os
from collections.abc import Iterable

from host_program import state
from host_program.applications import serving
from host_program.applications.project import Application
from host_program.containers.registrar import held
from host_program.system.systemd import Unit

# The steps of an attempt: get the images and drain; run `compose up`; wait until the containers serve.
PREPARE, UP, SERVE, DONE = "prepare", "up", "serve", "done"
# The deploy and the tests wait for as long as the text of `check` begins with "its unit".
PREPARING = "its unit gets the images and starts the containers"


def _read(application: Application) -> list[str]:
    words = state.APPLICATION_STEP(application.name).read(application.host).split()
    return words if len(words) > 2 else [DONE, DONE, "none"]


def last_step(application: Application) -> str:
    """Return the step at which the last attempt has ended."""
    return _read(application)[0]


def enter(application: Application, step: str, former: str, awaited: Iterable[str] = ()) -> None:
    """Record the step, the one at which the ``former`` attempt has ended, and the jobs or application awaited."""
    invocation = os.environ.get("INVOCATION_ID", "none")
    application.write(state.APPLICATION_STEP(application.name), " ".join((step, former, invocation, *sorted(awaited))))


def awaited(application: Application, unit: Unit) -> str:
    """Return what a running unit waits for; empty once Compose has started all containers.

    It is also empty while the unit repeats a start whose containers did not serve, because their fault still counts.
    """
    step, former, invocation, *jobs = _read(application)
    if invocation != unit.invocation:
        step, former = PREPARE, step
    if not unit.is_running or step not in {PREPARE, UP} or (unit.restarts and former == SERVE):
        return ""
    if step == PREPARE:
        return f"its unit waits for the application {jobs[0]}" if jobs else PREPARING
    running = [each for each in serving.containers(application) if each["State"]["Status"] == "running"]
    for container in running:
        if serving.label(container, held.SERVICE) in jobs:
            return f"its unit waits for the job {serving.name_of(container)}"
    for container in running:
        if (container["State"].get("Health") or {}).get("Status") == "starting":
            return f"its unit waits for the healthcheck of {serving.name_of(container)}"
    return "its unit waits for Compose, which creates and starts the containers"
