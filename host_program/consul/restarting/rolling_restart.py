"""Restart Consul for a step of the package manager, when its cluster allows it (turn.py).

What cannot be done safely is left to the administrator, and `check` reports it.
"""

from __future__ import annotations

from functools import partial

from host_program import restarts
from host_program.consul.config import agent_config, effective
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.restarting import restart, restart_checks, turn
from host_program.settings import APPLY, Host
from host_program.system import scripts, systemd
from host_program.system.files import read_text
from host_program.system.output import PROGRAM, Failure, say, shorten
from host_program.system.process import run

WAIT_SECONDS = 900.0
REMOVAL_SECONDS = 20.0


def after_upgrade(host: Host) -> None:
    """Wait until the cluster allows it, then restart Consul and wait until it is back."""
    # A start that was under way when this was requested has the new files already.
    if not restarts.is_stale(host, restarts.consul_ours(host)):
        restart.note(host, "")
        return
    started, text = restart.last_start(host), ""
    try:
        restart_when_safe(host, WAIT_SECONDS)
    except Failure as failure:
        text = f"consul is not restarted: {failure}" + ("" if isinstance(failure, turn.NoRightsError) else f"; {APPLY}")
        say(text)
    restart.note(host, text if restart.last_start(host) == started else "")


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
        if absence := restart_checks.offline_too_long(host, theirs):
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
    own = turn.Turn(host, effective.read(host).config, is_attended=False)
    restart.in_turn(host, own, partial(_request, host, is_server=own.is_server), seconds=seconds, longest=seconds)


def _request(host: Host, *, is_server: bool) -> None:
    """Request the restart.

    A client that still has its former settings leaves its cluster at any stop, which ends the locks of its programs and
    takes its services out of DNS. One that is killed is back before the others count it as failed.
    """
    unit = host.built_in.consul_unit
    if is_server or unit != PACKAGED_UNIT:
        done = systemd.request_restart(unit)
    else:
        scripts.ask(host, "before-stop", "agent", "--killed", seconds=20)
        run("systemctl", "kill", "--kill-who=main", "--signal=KILL", unit)
        done = run("systemctl", "--no-block", "restart", unit)
    if not done.is_ok:
        raise Failure(shorten(done.err))
