"""Find what keeps a working agent's node out of DNS: a maintenance, a shared ID, lost servers, or ACLs."""

from __future__ import annotations

import re
import time
from typing import NamedTuple

from host_program import state
from host_program.consul import api
from host_program.consul.admin import maintenance
from host_program.consul.admin.maintenance import Maintenance
from host_program.consul.advertise import join_addresses
from host_program.consul.api import ALIVE
from host_program.consul.config.effective import Effective
from host_program.health.probes import join, journal
from host_program.health.probes.consul import Agent
from host_program.settings import Host
from host_program.system.http import with_port
from host_program.system.output import shorten
from host_program.system.systemd import Unit

# Members compare their lists every 30 s, and log a conflict each time.
RECENT_SECONDS = 90
HAS_PORT = re.compile(r"(?:[^:]+|\[.+\]):\d+")
CONFLICT = re.compile(
    r"^(?:\S+ ){0,2}\[\w+\]\s+agent\.(?:client|server)\.memberlist\.lan: .*"
    r"Member '([^']*)' has conflicting node ID '[^']*' with this agent's ID",
    re.MULTILINE,
)
# An agent that has started before its cluster had a leader tries its first sync again after up to 30 s.
SYNC_SECONDS = 45
REFUSAL = "registration blocked by ACLs"
# The agent needs a moment to tell the servers of a change.
PAUSES = (1.0, 2.0)


class Unlisted(NamedTuple):
    """The IDs of the node's checks that the catalogue lacks or has in another state, and of its files' services."""

    checks: tuple[str, ...] = ()
    services: tuple[str, ...] = ()


class Node(NamedTuple):
    """What is in maintenance here, and the other node that has this one's ID, if there is one.

    ``unreachable`` are all servers that a client is set to join, if it is in its cluster only because it remembers it.
    ``unlisted`` is what the servers refuse of its files.
    """

    maintenance: tuple[Maintenance, ...] = ()
    twin: str = ""
    unreachable: tuple[str, ...] = ()
    unlisted: Unlisted = Unlisted()


def probe_node(host: Host, agent: Agent, unit: Unit, config: Effective) -> Node:
    """Ask an agent that answers."""
    if not agent.itself.is_ok:
        return Node()
    twin = shorten(_twin(host, agent, unit))
    refused = _find_unlisted(host, agent, unit, config)
    checks = api.ask(host, "agent/checks", at=agent.place).value
    return Node(maintenance.among(checks), twin, _unreachable(host, agent, config), refused)


def _unreachable(host: Host, agent: Agent, config: Effective) -> tuple[str, ...]:
    """Return the configured servers if none answers. A client that shuts down forgets the others, and needs these."""
    is_own = host.values["RETRY_JOIN"] and not host.member and not state.EXISTING_CONSUL.exists(host)
    if host.root or not (is_own and agent.leader and agent.is_server is False):
        return ()
    from host_program.consul import quorum  # noqa: PLC0415 - importing it takes time

    servers = config.config.texts("retry_join") or join_addresses(host.values["RETRY_JOIN"])
    # What a cloud or a template yields is not known here.
    if any("provider=" in each or "{{" in each for each in servers):
        return ()
    port = config.config.number("ports.serf_lan", 8301)
    places = [each if HAS_PORT.fullmatch(each) else with_port(each.strip("[]"), port) for each in servers]
    # The cluster has a leader, so a server that gossip knows as alive needs no connection.
    alive = {with_port(each.text("Addr"), each.pick("Port")) for each in _ask_alive(host, agent)}
    return () if alive.intersection(places) or any(map(quorum.is_listening, places)) else tuple(servers)


def _twin(host: Host, agent: Agent, unit: Unit) -> str:
    """Return the other node; the two replace each other in the catalogue, so that alone shows it half of the time."""
    ident = agent.itself.text("Config", "NodeID")
    # After a new name or address, gossip and the catalogue have the former one for a while.
    if not ident or unit.is_younger_than(60):
        return ""
    # A join succeeds only without a conflict.
    log = join.JOINED.split(journal.read_recent(unit, seconds=RECENT_SECONDS))[-1]
    for name in dict.fromkeys(CONFLICT.findall(log)):
        # That node may have joined with an ID of its own since.
        if {each.text("Tags", "id") for each in _ask_alive(host, agent) if each.text("Name") == name} <= {"", ident}:
            return str(name)
    if not agent.leader:
        return ""
    entry = api.ask(host, f"catalog/node/{ident}?stale", at=agent.place)
    name, address = entry.text("Node", "Node"), entry.text("Node", "Address")
    is_own = (name, address) == (agent.itself.text("Config", "NodeName"), agent.advertised)
    return f"{name} at {address}" if name and not is_own else ""


def _ask_alive(host: Host, agent: Agent) -> list[api.Answer]:
    return [each for each in agent.ask_list(host, "agent/members") if each.pick("Status") == ALIVE]


def are_servers_in_maintenance(host: Host, agent: Agent) -> bool:
    """Return whether a maintenance is why the name of Consul's servers is not in DNS."""
    servers = agent.ask_list(host, "health/service/consul?stale")
    checks = (check for each in servers for check in each.pick("Checks") or ())
    return any(api.Answer(api.OK, check).text("CheckID") == maintenance.OF_NODE for check in checks)


def _find_unlisted(host: Host, agent: Agent, unit: Unit, config: Effective) -> Unlisted:
    """Return what the agent has and the catalog still lacks after a while, where ACLs can be the reason."""
    if not agent.leader or not agent.itself.pick("DebugConfig", "ACLsEnabled"):
        return Unlisted()
    names = {each.get("name") for each in config.get("services") or () if isinstance(each, dict)}
    services = [each.text("ID") for each in agent.services if each.text("Service") in names]
    found = _compare(host, agent, services)
    if any(found) and unit.is_younger_than(SYNC_SECONDS) and REFUSAL not in journal.read_log(unit):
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
    own = _statuses(agent.ask_list(host, "agent/checks"))
    listed = _statuses(agent.ask_list(host, f"health/node/{node}?stale")) if own else {}
    entries = api.ask(host, f"catalog/node/{node}?stale", at=agent.place).pick("Services") if services else None
    return Unlisted(
        # The catalogue has the check serfHealth of every node.
        tuple(sorted(ident for ident in own if listed and listed.get(ident) != own[ident])),
        tuple(sorted(ident for ident in services if isinstance(entries, dict) and ident not in entries)),
    )


def _statuses(checks: list[api.Answer]) -> dict[str, str]:
    """Return the status of each check of the node itself."""
    statuses = {each.text("CheckID"): each.text("Status") for each in checks if not each.text("ServiceID")}
    return {ident: status for ident, status in statuses.items() if ident != maintenance.OF_NODE}
