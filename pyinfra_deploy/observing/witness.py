"""Ask other members whether a host that was changed is in its cluster: its own agent may be the last to know.

An agent that leaves answers for seconds as if it were a member. One that has joined another cluster, that has the name
of another node, or an address which the others do not reach, sees a leader all the same.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.agent import request
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.ssh.session import Tell, ask, names_of

# Gossip takes some seconds to reach every member, and an agent that fails is suspected first.
SECONDS = 30.0
# How many members are asked until one answers.
WITNESSES = 4
STEP = "Ask the other members"


def confirmed(outcomes: Sequence[Outcome], hosts: Hosts, ready: Sequence[str], tell: Tell) -> list[Outcome]:
    """Return the results, with those hosts as unhealthy that no other member sees in the cluster.

    ``hosts`` are all hosts of the deploy, and ``ready`` the names of those that were dealt with before.
    """
    reasons: dict[str, str] = {}
    for group in by_datacenter(hosts).values():
        changed = {outcome.host: outcome.node for outcome in outcomes if outcome.node and outcome.host in group}
        if changed:
            is_steady = all(outcome.has_same_agent for outcome in outcomes if outcome.host in changed)
            reasons |= seen_by_others(changed, witnesses_of(group, changed, ready), tell, is_steady=is_steady)
    return [with_reason(outcome, reasons.get(outcome.host, "")) for outcome in outcomes]


def witnesses_of(group: Hosts, changed: Mapping[str, str], ready: Sequence[str]) -> Hosts:
    """Return the hosts of a datacenter to ask, the best first: servers that were not changed, then others."""
    names = [*names_of(group, "server"), *(name for name in names_of(group, "client") if name in ready), *changed]
    ordered = sorted(dict.fromkeys(names), key=lambda name: name in changed)
    return {name: group[name] for name in ordered}


def seen_by_others(
    changed: Mapping[str, str], witnesses: Hosts, tell: Tell, *, is_steady: bool = False
) -> dict[str, str]:
    """Return by host what is wrong with it as another member sees it, if one can validate it.

    With ``is_steady`` no agent has stopped, so no news of it are on their way, and one good answer is enough.
    """
    left, reasons = dict(changed), {}
    for witness, data in list(witnesses.items())[:WITNESSES]:
        asked = {name: node for name, node in left.items() if name != witness}
        if not asked:
            continue
        question = partial(_read_states, list(asked.values()), is_steady=is_steady)
        answers, _ = ask({witness: data}, question, lambda _host, _step: tell("", STEP.lower()))
        states = answers.get(witness) or {}
        for name, node in asked.items():
            member = node.rpartition("@")[0]
            state = states.get(member, "")
            if state:
                del left[name]
            if state and state != "alive":
                reasons[name] = f"{member} {state}, as {witness} sees it"
        if not left:
            break
    tell("", "")
    return reasons


def _read_states(nodes: Sequence[str], *, is_steady: bool) -> dict[str, str]:
    """Return how the current host's agent sees each NODE@ADDRESS: "alive", or what is wrong; none without a cluster."""
    states = (request("seen", "0", *nodes).value or {}) if is_steady else {}
    if set(states.values()) != {"alive"}:
        states = request("seen", str(SECONDS), *nodes).value or {}
    return {node: one_line(state) for node, state in states.items()}


def with_reason(outcome: Outcome, reason: str) -> Outcome:
    """Return the result of a host, unhealthy if there is a reason."""
    return replace(outcome, state=State.UNHEALTHY, step=STEP, reason=reason) if reason else outcome
