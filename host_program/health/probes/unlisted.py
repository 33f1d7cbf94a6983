"""Compare the host's own checks and services with the catalogue. An agent also lists those that are refused."""

from __future__ import annotations

import time
from typing import Any, NamedTuple

from host_program.consul import api
from host_program.consul.admin.maintenance import OF_NODE
from host_program.consul.config.effective import Effective
from host_program.health.probes import join
from host_program.health.probes.consul import Agent
from host_program.settings import Host
from host_program.system.systemd import Unit

# An agent that has started before its cluster had a leader tries its first sync again after up to 30 s.
SYNC_SECONDS = 45
REFUSAL = "registration blocked by ACLs"
# The agent needs a moment to tell the servers of a change.
PAUSES = (1.0, 2.0)


class Unlisted(NamedTuple):
    """The IDs of the node's checks that the catalogue lacks or has in another state, and of its files' services."""

    checks: tuple[str, ...] = ()
    services: tuple[str, ...] = ()


def probe_unlisted(host: Host, agent: Agent, unit: Unit, config: Effective) -> Unlisted:
    """Return what stays different, where ACLs can be the reason."""
    if not agent.leader or not agent.itself.pick("DebugConfig", "ACLsEnabled"):
        return Unlisted()
    names = {each.get("name") for each in config.get("services") or () if isinstance(each, dict)}
    services = [ident for ident, name, _ in agent.services if name in names]
    found = _compare(host, agent, services)
    if any(found) and unit.is_younger_than(SYNC_SECONDS) and REFUSAL not in join.read_log(unit):
        return Unlisted()
    for pause in PAUSES:
        if any(found):
            time.sleep(0 if host.root else pause)
            again = _compare(host, agent, services)
            found = Unlisted(*(tuple(each for each in old if each in new) for old, new in zip(found, again)))
    return found


def _compare(host: Host, agent: Agent, services: list[str]) -> Unlisted:
    """Use one token for both sides, so that both hide the same. What cannot be read counts as listed."""
    from urllib.parse import quote  # noqa: PLC0415 - importing it takes time, and only ACLs need it

    node = quote(agent.itself.text("Config", "NodeName"), safe="", errors="replace")
    local = api.ask(host, "agent/checks", at=agent.place).value
    own = _statuses(list(local.values()) if isinstance(local, dict) else None)
    listed = _statuses(api.ask(host, f"health/node/{node}?stale", at=agent.place).value) if own else {}
    entries = api.ask(host, f"catalog/node/{node}?stale", at=agent.place).pick("Services") if services else None
    return Unlisted(
        # The catalogue has the check serfHealth of every node.
        tuple(sorted(ident for ident in own if listed and listed.get(ident) != own[ident])),
        tuple(sorted(ident for ident in services if isinstance(entries, dict) and ident not in entries)),
    )


def _statuses(checks: Any) -> dict[str, str]:
    """Return the status of each check of the node itself."""
    listed = (api.Answer(api.OK, each) for each in (checks if isinstance(checks, list) else ()))
    statuses = {each.text("CheckID"): each.text("Status") for each in listed if not each.text("ServiceID")}
    return {ident: status for ident, status in statuses.items() if ident != OF_NODE}
