"""Bring a running Consul up to date with its files, by a restart or a reload, and wait until it is back."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterable, Iterator
from functools import partial

from host_program import restarts, state
from host_program.consul import api
from host_program.consul.config import agent_config, effective, endpoints
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.changes import Change, command
from host_program.system.files import locked
from host_program.system.output import PROGRAM, say
from host_program.system.process import run

SUBJECT = "consul"
RESTART_UNIT = "consul-docker-host-restart.service"
PAUSE = 0.2
# The hosts, by their prefix, whose agent knew a leader when this process requested its restart.
_had_leader: set[str] = set()


def changes(host: Host, pending: Iterable[Change] = (), *, is_package: bool) -> Iterator[Change]:
    """Yield what a running Consul needs after its files have changed, or will by the ``pending`` changes.

    An administrator's apply restarts it at once. A step of the package manager does so only if Consul gains something
    and its cluster allows it. Both validate the files when the change is executed, because only then are they written.
    """
    if systemd.is_booted(host):
        yield from (_for_package if is_package else _for_administrator)(host, tuple(pending))


def _for_package(host: Host, pending: tuple[Change, ...]) -> Iterator[Change]:
    unit = host.built_in.consul_unit
    if restarts.is_stale(host, restarts.consul_ours(host), pending):
        if systemd.is_up(unit):
            yield Change(
                SUBJECT, "restart consul if it needs that, when its cluster allows it", partial(schedule, host)
            )
    # A service of another version of the package may have come or gone.
    elif (
        not state.EXISTING_CONSUL.exists(host)
        and restarts.is_stale(host, restarts.consul(host))
        and systemd.is_up(unit)
    ):
        yield Change(SUBJECT, "reload consul", partial(run, "systemctl", "--no-block", "reload", unit, seconds=30))


def _for_administrator(host: Host, pending: tuple[Change, ...]) -> Iterator[Change]:
    inputs = restarts.consul(host)
    if restarts.is_stale(host, inputs, pending) and systemd.is_up(inputs.unit):
        from host_program.consul import restart_checks  # noqa: PLC0415 - most applies restart nothing

        theirs = agent_config.read(host)

        def check() -> None:
            restart_checks.require_safe(host, theirs)
            (_had_leader.add if api.ask(host, "status/leader").text() else _had_leader.discard)(host.root)

        if line := restart_checks.why_left_alone(host, theirs):
            yield Change(SUBJECT, f"report that {line}", partial(say, f"{PROGRAM}: {line}"))
        else:
            yield restarts.restart(host, inputs, check=check)
    # A restart that was executed has made these up to date; one that was refused has not.
    yield from reload_if_stale(host, pending)


def reload_if_stale(host: Host, pending: Iterable[Change] = ()) -> Iterator[Change]:
    """Yield the reload of a Consul that runs with other tokens or certificates than those rendered."""
    reloaded = restarts.consul_reloaded(host)
    if state.CONSUL_STARTED.exists(host) and restarts.is_stale(host, reloaded, pending):
        yield from _reload(host, reloaded)


def _reload(host: Host, inputs: restarts.Inputs) -> Iterator[Change]:
    request = command(SUBJECT, "reload consul", "systemctl", "--no-block", "reload", inputs.unit)

    def execute() -> None:
        with locked(host.path(state.RESTART_LOCK)):
            if restarts.is_stale(host, inputs):
                request.execute()
                restarts.record(host, inputs)
                say("consul reloads its tokens and certificates")

    if systemd.is_active(inputs.unit):
        yield request._replace(execute=execute)


def schedule(host: Host) -> None:
    """Report what becomes of Consul after a step of the package manager, and start the unit that restarts it."""
    from host_program.consul.restart_checks import Verdict, decide  # noqa: PLC0415 - most applies restart nothing

    verdict, text = decide(host)
    say(f"{PROGRAM}: {text}")
    note(host, text if verdict is Verdict.LEFT_ALONE else "")
    if verdict is Verdict.RESTART:
        command(SUBJECT, f"start {RESTART_UNIT}", "systemctl", "--no-block", "start", RESTART_UNIT).execute()
    elif verdict is Verdict.NOT_NEEDED:
        # It listens at our address already, so its start counts as one with our files.
        restarts.record(host, restarts.consul(host))


def note(host: Host, text: str) -> None:
    """Tell `check` why a restart waits, or what prevents it; an empty text ends that."""
    with contextlib.suppress(OSError):
        if text:
            with open(host.path(state.CONSUL_RESTART), "w", encoding="utf-8") as file:
                file.write(f"{text}\n")
        else:
            state.CONSUL_RESTART.remove(host)


def has_job(host: Host) -> bool:
    """Return whether systemd has yet to start or restart Consul; until then the former agent may answer."""
    job = run("systemctl", "show", "--property=Job", "--value", host.built_in.consul_unit).out.strip()
    return job not in {"", "0"}


def wait_until_ready(host: Host, seconds: float) -> bool:
    """Wait until the agent that was started or restarted answers, with a leader if it knew one before the restart.

    Return False after ``seconds``, and at once if its unit fails or is not going to start.
    """
    name, end = host.built_in.consul_unit, time.monotonic() + seconds
    while True:
        is_queued = has_job(host)
        unit = systemd.show(name).get(name, systemd.Unit(name))
        if not is_queued and (unit.is_failing or unit.active not in systemd.UP):
            return False
        # The job of a unit with Type=notify lasts until Consul has joined.
        if unit.is_live and (not is_queued or not unit.is_running) and _is_ready(host):
            return True
        if time.monotonic() >= end:
            return False
        time.sleep(PAUSE)


def _is_ready(host: Host) -> bool:
    leader = api.ask(host, "status/leader")
    if not leader.status:
        # An agent whose API is switched off never answers.
        return not any(each.places for each in endpoints.apis(host, effective.read(host)))
    return bool(leader.text()) or host.root not in _had_leader
