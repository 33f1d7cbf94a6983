"""Restart Consul without taking a server from a cluster that needs it.

Servers restart one at a time: each holds the cluster's lock, and waits until the cluster stands the loss of one server.
What cannot be known, for example because the cluster requires a token, is left to the administrator, whose own
`consul-docker-host apply` restarts Consul at once.
"""

from __future__ import annotations

import os
import time

from host_program import state
from host_program.consul import api, restart, restart_checks
from host_program.consul.config import agent_config
from host_program.consul.lock import Lock, RefusedError
from host_program.settings import APPLY, Host
from host_program.system.files import read_text
from host_program.system.output import PROGRAM, Failure, say, shorten
from host_program.system.process import run

KEY = "consul-docker-host/restart"
SESSION_SECONDS = 300
WAIT_SECONDS = 900.0
REMOVAL_SECONDS = 20.0
START_SECONDS = 90.0


def after_upgrade(host: Host) -> None:
    """Wait until the cluster allows it, then restart Consul and wait until it is back."""
    try:
        restart_when_safe(host, WAIT_SECONDS)
    except Failure as failure:
        restart.note(host, f"consul is not restarted: {failure}; {APPLY} restarts it at once")
        say(f"consul is not restarted: {failure}")
    else:
        restart.note(host, "")


def before_removal(host: Host) -> None:
    """Restart a pre-existing Consul without our directories, because the package is being removed."""
    unit = host.built_in.consul_unit
    process = run("systemctl", "show", "--property=MainPID", "--value", unit).out.strip()
    if agent_config.ABOVE not in read_text(f"/proc/{process}/cmdline"):
        return
    again = f"systemctl restart {unit}"
    theirs = agent_config.read(host)
    try:
        if restart_checks.keeps_data_in_memory(theirs):
            raise Failure(restart_checks.IN_MEMORY)
        if absence := restart_checks.find_absence(host, theirs):
            raise Failure(f"it could not start before an hour has passed: {absence}, {restart_checks.SLEPT}")
        if servers := restart_checks.find_lost_servers(host, theirs):
            again += f" && consul join {' '.join(servers)}"
            raise Failure(restart_checks.JOINED_BY_HAND)
        restart_when_safe(host, REMOVAL_SECONDS)
    except Failure as failure:
        say(f"{PROGRAM}: consul is not restarted: {failure}; to end its use of our address: {again}")
    else:
        say(f"{PROGRAM}: consul was restarted without our configuration")


def restart_when_safe(host: Host, seconds: float) -> None:
    """Restart Consul, unless somebody else does meanwhile; raise Failure if the cluster does not allow it in time."""
    agent = api.ask(host, "agent/self")
    is_server = bool(agent.is_ok and agent.pick("Config", "Server"))
    if not agent.is_ok and restart_checks.may_be_server(host, agent_config.read(host)):
        raise Failure("its API does not answer, and it may be a server")
    peers = api.ask(host, "status/peers").value if is_server else None
    is_alone = not is_server or (isinstance(peers, list) and len(peers) == 1)
    lock, end, started = Lock(host, KEY), time.monotonic() + seconds, _last_start(host)
    try:
        while not is_alone and (reason := _why_wait(host, lock)):
            if time.monotonic() > end:
                raise Failure(reason)
            restart.note(host, f"consul waits to be restarted: {reason}; {APPLY} restarts it at once")
            time.sleep(1)
            if _last_start(host) != started:
                return
        _request(host, is_server=is_server)
        _wait_until_back(host, lock, is_server=is_server)
    finally:
        lock.release()


def _why_wait(host: Host, lock: Lock) -> str:
    """Acquire or renew the lock, and return why this server cannot restart yet; empty if it can."""
    had_session = bool(lock.session)
    try:
        is_held = lock.acquire(KEY, SESSION_SECONDS, os.uname().nodename)
    except RefusedError as error:
        reason = f"the cluster does not lock its servers' restarts (HTTP {error.status})"
        if not lock.session and not had_session:
            raise Failure(reason) from None
        if error.status in api.REFUSED:
            raise Failure("the cluster requires a token to lock its servers' restarts") from None
        # The restart of another server may cause an election.
        return reason
    if not is_held:
        holder = lock.holder()
        if holder is None or holder.name == KEY:
            return "another server of the cluster is being restarted"
        return f'the key {KEY} is held by the session "{shorten(holder.name)}", which does not restart a server'
    health = api.ask(host, "operator/autopilot/health")
    if health.is_refused:
        raise Failure("the cluster requires a token to report its health")
    tolerance = health.pick("FailureTolerance")
    is_safe = health.is_ok and health.pick("Healthy") is True and isinstance(tolerance, int) and tolerance > 0
    return "" if is_safe else "the cluster is not healthy enough to lose a server for a moment"


def _request(host: Host, *, is_server: bool) -> None:
    """Request the restart.

    A client that is asked to stop leaves its cluster, which ends the sessions and locks of its programs and takes its
    services out of DNS. One that is killed is back before the others count it as failed, and joins by its own record.
    """
    unit = host.built_in.consul_unit
    if is_server or unit != agent_config.PACKAGED_UNIT:
        done = run("systemctl", "--no-block", "try-restart", unit)
    else:
        run("systemctl", "kill", "--kill-who=main", "--signal=KILL", unit)
        done = run("systemctl", "--no-block", "restart", unit)
    if not done.is_ok:
        raise Failure(shorten(done.err))


def _wait_until_back(host: Host, lock: Lock, *, is_server: bool) -> None:
    """Wait until the restarted agent is the one that answers; a server also until its cluster is healthy."""
    end = time.monotonic() + START_SECONDS
    while time.monotonic() < end:
        time.sleep(0.5)
        if restart.has_job(host) or not api.ask(host, "agent/self").is_ok:
            continue
        if not is_server or api.ask(host, "operator/autopilot/health").is_ok:
            return
        if lock.session:
            lock.renew()


def _last_start(host: Host) -> int:
    """Return when Consul was last started with our files; 0 if it never was."""
    try:
        return os.stat(host.path(state.CONSUL_STARTED)).st_ctime_ns
    except OSError:
        return 0
