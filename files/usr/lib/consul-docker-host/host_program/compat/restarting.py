"""The functions of restart_consul in release 0.1, which return exit codes."""

from __future__ import annotations

from typing import NamedTuple

from host_program.consul.config import agent_config, effective
from host_program.consul.restarting import restart, restart_checks, rolling_restart
from host_program.consul.restarting.restart_checks import Verdict
from host_program.settings import APPLY, Host
from host_program.system.output import PROGRAM, Failure, say

SERVED, LEFT_ALONE = 10, 11


class Decision(NamedTuple):
    """Whether Consul is restarted (0) or why not, as an exit code, and the line that reports it."""

    code: int
    text: str


def main(host: Host, arguments: list[str]) -> int:
    """Run --validate, --take-turn or --give-back; otherwise print the decision, and return its code."""
    for option, action in (("--validate", validate_restart), ("--take-turn", take_turn), ("--give-back", give_back)):
        if arguments == [option]:
            return action(host)
    code, text = decide(host)
    say(f"{PROGRAM}: {text}")
    restart.note(host, text if code == LEFT_ALONE else "")
    return code


def decide(host: Host) -> Decision:
    """Decide whether a running Consul is restarted, by what it gains."""
    verdict, text = restart_checks.decide(host)
    return Decision({Verdict.RESTART: 0, Verdict.NOT_NEEDED: SERVED, Verdict.LEFT_ALONE: LEFT_ALONE}[verdict], text)


def validate_restart(host: Host) -> int:
    """Raise Failure if Consul could not start again, or would lose its cluster."""
    theirs = agent_config.read(host)
    if line := restart_checks.why_left_alone(host, theirs):
        say(f"{PROGRAM}: {line}")
        return LEFT_ALONE
    restart_checks.require_safe(host, theirs)
    return 0


def take_turn(host: Host) -> int:
    """Wait until the cluster allows it, then restart Consul and wait until it is back."""
    try:
        rolling_restart.restart_when_safe(host, rolling_restart.WAIT_SECONDS)
    except Failure as failure:
        restart.note(host, f"consul is not restarted: {failure}; {APPLY}")
        say(f"consul is not restarted: {failure}")
    else:
        restart.note(host, "")
    return 0


def give_back(host: Host) -> int:
    """Restart a pre-existing Consul without our directories, because the package is being removed."""
    rolling_restart.before_removal(host)
    return 0


def reads_ours(host: Host) -> bool:
    """Return whether the unit's next start reads our directories."""
    is_container = host.built_in.consul_unit != agent_config.PACKAGED_UNIT
    return is_container or restart_checks.reads_ours(agent_config.read(host))


def is_served(host: Host) -> bool:
    """Return whether Consul answers at our address already."""
    return restart_checks.is_served(host, effective.read(host))
