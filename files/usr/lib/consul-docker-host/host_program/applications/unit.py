"""The command "application", which the unit of an application runs."""

from __future__ import annotations

import json
import os
import time

from host_program.applications import compose, directory, serving, traffic
from host_program.applications.compose import StartError
from host_program.applications.project import Application, Record, Service
from host_program.containers.registrar import UnansweredError, held
from host_program.settings import Host
from host_program.system import changes, systemd
from host_program.system.output import PROGRAM, Failure, say
from host_program.system.process import run, timeout_factor

# A container often crashes until its database is up, so a fault fails the attempt only if it is there after this time.
GRACE_SECONDS = 20.0
PAUSE = 0.3


def main(host: Host, arguments: list[str]) -> int:
    """Run "start NAME" or "stop NAME"."""
    if len(arguments) != 2 or arguments[0] not in {"start", "stop"}:
        raise Failure("application takes start NAME or stop NAME", 3)
    application = Application(host, arguments[1])
    try:
        (start if arguments[0] == "start" else stop)(application)
    except UnansweredError as error:
        raise Failure(str(error)) from None
    return 0


def start(application: Application) -> None:
    """Make the containers match the package and the settings, and return when they serve."""
    host, fingerprint = application.host, application.fingerprint()
    if application.requested.read(host) != fingerprint:
        application.error.remove(host)
    write_private(application, application.requested, fingerprint)
    if not fingerprint:
        _remove(application)
        return
    try:
        services = _replace(application, fingerprint)
    except (Failure, OSError) as error:
        other = StartError(str(error), f"journalctl -u {application.unit}")
        reported = error if isinstance(error, StartError) else other
        write_private(application, application.error, f"{reported.reason}\n{reported.remedy}")
        raise
    application.error.remove(host)
    _wait(application, services)
    traffic.undrain(application)
    # Consul runs its own checks only once a container is registered.
    _wait(application, services)
    say(f"{application.name} serves")


def stop(application: Application) -> None:
    """Stop the containers for `systemctl stop`. They stay at a restart or a failure, and Docker's stop has a hook."""
    jobs = {tuple(line.split()[1:3]) for line in run("systemctl", "list-jobs", "--no-legend").out.splitlines()}
    is_alone = not any(job[:1] in {(systemd.DOCKER,), ("shutdown.target",)} for job in jobs)
    if (application.unit, "stop") in jobs and is_alone and application.started.exists(application.host):
        _end(application, "stop")


def write_private(application: Application, path: str, text: str) -> None:
    """Write a file for root alone, because a secret could be guessed from a fingerprint."""
    changes.execute(changes.write(application.host, "application", path, text.encode(), mode=0o600))


def _replace(application: Application, fingerprint: str) -> dict[str, Service]:
    """Get all that the new version needs while the former one still serves, then replace what differs."""
    preview = directory.preview(application)
    config = compose.read_config(application, preview)
    services = compose.describe(application, preview, config, compose.get_images(application, preview, config))
    wanted = {(name, service.digest) for name, service in services.items()}
    present = {
        (serving.label(each, held.SERVICE), serving.label(each, compose.DIGEST))
        for each in serving.containers(application)
    }
    if replaced := {name for name, _ in present - wanted}:
        say(f"replacing {' '.join(sorted(replaced))}")
        traffic.drain(application, compose.dependents(config, replaced))
    directory.install(application)
    write_private(application, application.started, json.dumps(Record(fingerprint, services)))
    compose.up(application, config, services)
    return services


def _wait(application: Application, services: dict[str, Service]) -> None:
    end = time.monotonic() + GRACE_SECONDS * timeout_factor()
    while faults := serving.faults(application, services):
        if not faults[0].is_starting and time.monotonic() > end:
            raise Failure(f"{application.name} does not serve: {faults[0].with_log()}")
        time.sleep(PAUSE)


def _remove(application: Application) -> None:
    """Remove the containers and networks, if they are ours; volumes and the directory stay."""
    if application.started.exists(application.host):
        _end(application, "down")
        os.unlink(application.host.path(application.started))
        say(f"{application.name} is removed; its volumes and {application.directory} stay")


def _end(application: Application, command: str) -> None:
    traffic.drain(application, {serving.label(each, held.SERVICE) for each in serving.containers(application)})
    done = compose.call(application, command, seconds=compose.UP_SECONDS)
    if not done.is_ok:
        raise Failure(f"{application.name} still runs: {compose.last_line(done)}; see {PROGRAM} check")
    held.release(application.host, application.name)
