"""Find what keeps this node out of DNS although its agent works: a maintenance, or another agent with its ID."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program.consul import api, maintenance
from host_program.consul.maintenance import Maintenance
from host_program.health.probes.consul import Agent
from host_program.settings import Host
from host_program.system.output import shorten
from host_program.system.process import run
from host_program.system.systemd import Unit

# Members compare their lists every 30 s, and log a conflict each time.
RECENT = "--since=-90s"
CONFLICT = re.compile(
    r"^(?:\S+ ){0,2}\[\w+\]\s+agent\.(?:client|server)\.memberlist\.lan: .*"
    r"Member '([^']*)' has conflicting node ID '[^']*' with this agent's ID",
    re.MULTILINE,
)


class Node(NamedTuple):
    """What is in maintenance here, and the other node that has this one's ID, if there is one."""

    maintenance: tuple[Maintenance, ...] = ()
    twin: str = ""


def look(host: Host, agent: Agent, unit: Unit) -> Node:
    """Ask an agent that answers."""
    if not agent.itself.is_ok:
        return Node()
    return Node(maintenance.read(host, agent.place), shorten(_twin(host, agent, unit)))


def _twin(host: Host, agent: Agent, unit: Unit) -> str:
    """Return the other node; the two replace each other in the catalogue, so that alone shows it half of the time."""
    ident = agent.itself.text("Config", "NodeID")
    if not ident:
        return ""
    if unit.invocation:
        log = run("journalctl", "-q", "-o", "cat", RECENT, "-n", "400", f"_SYSTEMD_INVOCATION_ID={unit.invocation}").out
        if found := CONFLICT.search(log):
            return found[1]
    # The catalogue has the former name or address of a host until its first sync.
    if not agent.leader or unit.is_younger_than(60):
        return ""
    entry = api.ask(host, f"catalog/node/{ident}?stale", at=agent.place)
    name, address = entry.text("Node", "Node"), entry.text("Node", "Address")
    is_own = (name, address) == (agent.itself.text("Config", "NodeName"), agent.advertised)
    return f"{name} at {address}" if name and not is_own else ""


def are_servers_in_maintenance(host: Host, agent: Agent) -> bool:
    """Return whether a maintenance is why the name of Consul's servers is not in DNS."""
    entries = api.ask(host, "health/service/consul?stale", at=agent.place).value
    servers = [api.Answer(api.OK, each) for each in entries] if isinstance(entries, list) else []
    checks = (check for each in servers for check in each.pick("Checks") or ())
    return any(api.Answer(api.OK, check).text("CheckID") == maintenance.OF_NODE for check in checks)
