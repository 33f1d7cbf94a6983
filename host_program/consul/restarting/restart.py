"""Bring a running Consul up to date with its files, by a restart or a reload, and wait until it is back."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from host_program import restarts, state
from host_program.consul import api
from host_program.consul.config import agent_config, effective, endpoints
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.restarting import outdated
from host_program.settings import APPLY, Host
from host_program.system import docker, systemd
from host_program.system.changes import Change, command, remove
from host_program.system.files import locked
from host_program.system.output import PROGRAM, Failure, say, warn
from host_program.system.process import run, timeout_factor, wait_until

if TYPE_CHECKING:
    from host_program.consul.restarting.turn import Turn

SUBJECT = "consul"
RESTART_UNIT = "consul-docker-host-restart.service"
PAUSE = 0.2
# How long apply waits for a cluster that cannot do without this server, and at most, while other servers take turns.
UNSAFE_SECONDS, TURNS_SECONDS = 45.0, 600.0
START_SECONDS = 60.0
# The hosts, by their prefix, whose agent knew a leader when this process requested its restart.
_had_leader: set[str] = set()


def changes(host: Host, pending: Iterable[Change] = (), *, is_package: bool) -> Iterator[Change]:
    """Yield what a running Consul needs after its files have changed, or will by the ``pending`` changes.

    An administrator's apply restarts it in its turn. A step of the package manager leaves that to a unit, and only if
    Consul gains something. Both validate the files when the change is executed, because only then are they written.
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
        return
    if not state.EXISTING_CONSUL.exists(host):
        yield from _reload_files(host)
    for reason in outdated.reasons(host):
        line = f"consul needs a restart, because {reason}; run: {APPLY}"
        yield Change(SUBJECT, f"report that {line}", partial(warn, line))


def _reload_files(host: Host) -> Iterator[Change]:
    """Yield a reload if the files differ from those that Consul has last read: a service may have come or gone."""
    inputs = restarts.consul(host)
    if state.CONSUL_FILES_RELOADED.exists(host):
        inputs = inputs._replace(record=state.CONSUL_FILES_RELOADED)

    def execute() -> None:
        if run("systemctl", "--no-block", "reload", inputs.unit, seconds=30).is_ok:
            restarts.amend(host, inputs._replace(record=state.CONSUL_FILES_RELOADED))

    if restarts.is_stale(host, inputs) and systemd.is_up(inputs.unit):
        yield Change(SUBJECT, "reload consul", execute)


def _for_administrator(host: Host, pending: tuple[Change, ...]) -> Iterator[Change]:
    inputs = restarts.consul(host)
    is_stale = restarts.is_stale(host, inputs, pending)
    reasons = () if is_stale else outdated.reasons(host)
    if not (is_stale or reasons):
        # The setting that needed the restart may have been taken back.
        yield from remove(host, SUBJECT, state.CONSUL_RESTART)
    elif systemd.is_up(inputs.unit):
        from host_program.consul.restarting import restart_checks  # noqa: PLC0415 - most applies restart nothing

        theirs = agent_config.read(host)
        if line := restart_checks.why_left_alone(host, theirs):
            yield Change(SUBJECT, f"report that {line}", partial(say, f"{PROGRAM}: {line}"))
        else:
            request = restarts.restart(host, inputs, is_forced=bool(reasons))
            text = f"{request.text}, because {' and '.join(reasons)}" if reasons else request.text
            yield Change(SUBJECT, text, partial(_restart, host, theirs, request))
    # A restart that was executed has made these up to date; one that was refused has not.
    yield from reload_if_stale(host, pending)


def _restart(host: Host, theirs: agent_config.AgentConfig, request: Change) -> None:
    """Execute an administrator's request for a restart when the cluster allows it."""
    from host_program.consul.restarting import restart_checks, turn  # noqa: PLC0415 - most applies restart nothing

    restart_checks.require_safe(host, theirs)
    (_had_leader.add if api.ask(host, "status/leader").text() else _had_leader.discard)(host.root)
    own = turn.Turn(host, effective.extend(host, theirs).config, is_attended=True)
    factor = timeout_factor()
    try:
        in_turn(host, own, request.execute, seconds=UNSAFE_SECONDS * factor, longest=TURNS_SECONDS * factor)
    except Failure as failure:
        text = f"consul is not restarted: {failure}; correct that, then: {APPLY}, or {_at_once(host)}"
        note(host, text)
        raise Failure(text) from None


def in_turn(host: Host, own: Turn, request: Callable[[], object], *, seconds: float, longest: float) -> None:
    """Request the restart in this agent's turn, unless somebody else restarts it meanwhile.

    Raise Failure after ``seconds``; while other servers take their turns, only after ``longest``.
    """
    from host_program.consul.restarting.turn import ANOTHER, BY_CLOCK, CATCHING_UP  # noqa: PLC0415 - the caller has imported it

    started, begin = last_start(host), time.monotonic()
    # Every turn waits a moment for autopilot's next report.
    progress, said = begin, {CATCHING_UP}
    try:
        while reason := own.why_wait():
            now = time.monotonic()
            progress = now if reason in {ANOTHER, BY_CLOCK} else progress
            if now > min(progress + seconds, begin + longest):
                raise Failure(reason)
            if reason not in said:
                said.add(reason)
                say(f"consul waits to be restarted: {reason}")
            if not own.is_attended:
                note(host, f"consul waits to be restarted: {reason}; wait, or {_at_once(host)}")
            time.sleep(0.5)
            if last_start(host) != started:
                return
        if last_start(host) == started:
            request()
            # Without the lock, an administrator's apply first restarts the other services.
            if own.lock.session or not own.is_attended:
                _wait_until_back(host, own)
    finally:
        own.release()


def _wait_until_back(host: Host, own: Turn) -> None:
    if not wait_until(lambda: _has_started(host) and own.is_back(), START_SECONDS, 0.5):
        warn(f"Consul is not back in its cluster yet; see {PROGRAM} check")
        _had_leader.discard(host.root)


def _has_started(host: Host) -> bool:
    """Return whether the new agent runs; with Type=notify, the job of a server that joins nobody never ends."""
    name = host.built_in.consul_unit
    if not systemd.has_job(name):
        return True
    unit = systemd.show(name).get(name, systemd.Unit(name))
    return unit.is_live and not unit.is_running


def _at_once(host: Host) -> str:
    return f"restart it regardless of the cluster: systemctl restart {host.built_in.consul_unit}"


def last_start(host: Host) -> int:
    """Return when Consul was last started with our files, or its restart requested; 0 if never."""
    try:
        return os.stat(host.path(state.CONSUL_STARTED)).st_ctime_ns
    except OSError:
        return 0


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
    from host_program.consul.restarting.restart_checks import Verdict, decide  # noqa: PLC0415 - most applies restart nothing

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


def wait_until_ready(host: Host, seconds: float) -> bool:
    """Wait until the agent that was started or restarted answers, with a leader if it knew one before the restart.

    Return False after ``seconds``, and at once if its unit fails or is not going to start.
    """
    name, end = host.built_in.consul_unit, time.monotonic() + seconds
    while True:
        # Until the job has ended, the former agent may answer.
        is_queued = systemd.has_job(name)
        unit = systemd.show(name).get(name, systemd.Unit(name))
        if not is_queued and (unit.is_failing or unit.active not in systemd.UP or _lacks_docker(host)):
            return False
        # The job of a unit with Type=notify lasts until Consul has joined.
        if unit.is_live and (not is_queued or not unit.is_running) and _is_ready(host):
            return True
        if time.monotonic() >= end:
            return False
        time.sleep(PAUSE)


def _lacks_docker(host: Host) -> bool:
    """Return whether the agent runs in a container and Docker is stopped; its unit then stays active, and waits."""
    return host.built_in.consul_unit != PACKAGED_UNIT and not docker.may_ask()


def _is_ready(host: Host) -> bool:
    leader = api.ask(host, "status/leader")
    if not leader.status:
        # An agent whose API is switched off never answers.
        return not any(each.places for each in endpoints.apis(host, effective.read(host)))
    return bool(leader.text()) or host.root not in _had_leader
