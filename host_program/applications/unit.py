"""The command "application", which the unit of an application runs."""

from __future__ import annotations

import contextlib
import functools
import os
import time
import traceback
from collections.abc import Iterator

from host_program import state
from host_program.applications import (
    closing,
    compose,
    left_data,
    old_images,
    progress,
    renaming,
    selection,
    serving,
    staging,
    storage,
    traffic,
    variables,
)
from host_program.applications.compose import StartError
from host_program.applications.mounts import Mount
from host_program.applications.project import Application, Service
from host_program.applications.update import Update
from host_program.containers.registrar import UnansweredError, held
from host_program.settings import Host
from host_program.system import changes, systemd
from host_program.system.output import PROGRAM, Failure, say
from host_program.system.process import run, timeout_factor

# A container often crashes until its database is up, so a fault fails the attempt only if it is there after this time.
GRACE_SECONDS = 20.0
PAUSE = 0.1


def main(host: Host, arguments: list[str]) -> int:
    """Run "start NAME", "stop NAME" or "settle NAME"."""
    actions = {"start": start, "stop": stop, "settle": staging.settle}
    if len(arguments) != 2 or arguments[0] not in actions:
        raise Failure("application takes start, stop or settle, and a name", 3)
    application = Application(host, arguments[1])
    try:
        actions[arguments[0]](application)
    except UnansweredError as error:
        raise Failure(str(error)) from None
    return 0


def start(application: Application) -> None:
    """Make the containers match the package and the settings, and return when they serve."""
    fingerprint = selection.wanted_fingerprint(application)
    former = _begin_attempt(application, fingerprint)
    if not fingerprint:
        _remove(application)
        return
    enter = functools.partial(progress.enter, application, former=former)
    enter(progress.PREPARE)
    with _reporting(application):
        staging.settle(application)
        update, fingerprint = _read_project(application, fingerprint)
        update.replace(fingerprint, lambda other: enter(progress.PREPARE, awaited=[other]))
        # The error of a job stays while it is repeated.
        if former != progress.UP:
            application.error.remove(application.host)
        enter(progress.UP, awaited=compose.awaited_jobs(update.config))
        with closing.starting(application, update.config):
            update.start()
    enter(progress.SERVE)
    application.error.remove(application.host)
    _publish_when_serving(application, update.services)
    update.finish()
    enter(progress.DONE)
    say(f"{application.name} serves", *(f"{text} -> {remedy}" for text, remedy, _ in update.memory.differences))


def _begin_attempt(application: Application, fingerprint: str) -> str:
    """Record what this attempt is to start; return the step at which the last one with the same files has ended."""
    former = progress.last_step(application)
    if application.requested.read(application.host) != fingerprint:
        application.error.remove(application.host)
        former = progress.DONE
    write_private(application, application.requested, fingerprint)
    return former


def _read_project(application: Application, fingerprint: str) -> tuple[Update, str]:
    """Return the update, and the fingerprint with all files that the project turns out to read."""
    update = Update(application)
    if update.watched == application.watched.read(application.host):
        return update, fingerprint
    # These files count for the fingerprint, which must be older than what is read from them.
    application.write(application.watched, update.watched)
    fingerprint = selection.wanted_fingerprint(application)
    write_private(application, application.requested, fingerprint)
    return Update(application), fingerprint


def _publish_when_serving(application: Application, services: dict[str, Service]) -> None:
    _wait(application, services)
    traffic.undrain(application)
    # Consul runs its own checks only once a container is registered.
    _wait(application, services, needs_checks=True)


@contextlib.contextmanager
def _reporting(application: Application) -> Iterator[None]:
    """Leave the reason of a failure for `check` and `apply`."""
    try:
        yield
    # Compose adds keys with each release. A traceback would help nobody, and its values may be secrets.
    except Exception as error:
        is_known = isinstance(error, (Failure, OSError, UnansweredError))
        reason = str(error) if is_known else f"the project has a form that is not supported ({_position(error)})"
        remedy = f"journalctl -u {application.unit}" if is_known else "report this with the Compose file"
        reported = error if isinstance(error, StartError) else StartError(reason, remedy)
        write_private(application, application.error, f"{reported.reason}\n{reported.remedy}")
        raise reported from None


def _position(error: Exception) -> str:
    frame = traceback.extract_tb(error.__traceback__)[-1]
    return f"{type(error).__name__} in {os.path.basename(frame.filename)}:{frame.lineno}"


def stop(application: Application) -> None:
    """Stop the containers for `systemctl stop`. They stay at a restart or a failure, and Docker's stop has a hook."""
    listed = run("systemctl", "list-jobs", "--no-legend", seconds=30)
    if not listed.is_ok:
        reason = f"systemd does not say why the unit stops: {compose.last_line(listed)}"
        raise Failure(f"the containers of {application.name} keep running, because {reason}")
    jobs = {tuple(line.split()[1:3]) for line in listed.out.splitlines()}
    is_alone = not any(job[:1] in {(systemd.DOCKER,), ("shutdown.target",)} for job in jobs)
    if (application.unit, "stop") in jobs and is_alone and application.started.exists(application.host):
        _end(application, "stop")


def write_private(application: Application, path: str, text: str) -> None:
    """Write a file for root alone, because a secret could be guessed from a fingerprint."""
    changes.execute(changes.write(application.host, "application", path, text.encode(), mode=0o600))


def _wait(application: Application, services: dict[str, Service], *, needs_checks: bool = False) -> None:
    end = time.monotonic() + GRACE_SECONDS * timeout_factor()
    while faults := serving.faults(application, services, needs_checks=needs_checks):
        if not faults[0].is_starting and time.monotonic() > end:
            raise Failure(f"{application.name} does not serve: {serving.explained(application, faults[0])}")
        time.sleep(PAUSE)


def _remove(application: Application) -> None:
    """Remove the containers and networks, if they are ours; volumes and the directory stay."""
    if application.started.exists(application.host):
        mounts = storage.of_application(application, serving.containers(application))
        with _reporting(application):
            renaming.keep_until_replaced(application, mounts)
        volumes = (Mount("", name, "", is_writable=True) for name in storage.volumes_of(application))
        left_data.note(application, (*volumes, *mounts))
        application.error.remove(application.host)
        _end(application, "down")
        os.unlink(application.host.path(application.started))
        state.STORAGE_MARKS(application.name).remove(application.host)
        closing.record(application, None)
        variables.remove_copy(application.host.path(application.directory))
        say(f"{application.name} is removed; its volumes and {application.directory} stay")
        old_images.remove_left(application)


def _end(application: Application, command: str) -> None:
    traffic.drain(application, {serving.label(each, held.SERVICE) for each in serving.containers(application)})
    done = compose.call(application, command, seconds=compose.STOP_SECONDS)
    if not done.is_ok:
        raise Failure(f"{application.name} still runs: {compose.reason_of(application, done)}; see {PROGRAM} check")
    held.release(application.host, application.name)
