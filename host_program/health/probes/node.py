"""Find what keeps a working agent's node out of DNS, now or after a boot: a maintenance, a shared ID, lost servers."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program import state
from host_program.consul import api
from host_program.consul.admin import maintenance
from host_program.consul.admin.maintenance import Maintenance
from host_program.consul.advertise import join_addresses
from host_program.consul.api import ALIVE
from host_program.consul.config.effective import Effective
from host_program.health.probes import join, unlisted
from host_program.health.probes.consul import Agent
from host_program.health.probes.unlisted import Unlisted
from host_program.settings import Host
from host_program.system.http import with_port
from host_program.system.output import shorten
from host_program.system.process import run
from host_program.system.systemd import Unit

# Members compare their lists every 30 s, and log a conflict each time.
RECENT = "--since=-90s"
HAS_PORT = re.compile(r"(?:[^:]+|\[.+\]):\d+")
CONFLICT = re.compile(
    r"^(?:\S+ ){0,2}\[\w+\]\s+agent\.(?:client|server)\.memberlist\.lan: .*"
    r"Member '([^']*)' has conflicting node ID '[^']*' with this agent's ID",
    re.MULTILINE,
)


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
    refused = unlisted.probe_unlisted(host, agent, unit, config)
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
    members = api.ask(host, "agent/members", at=agent.place).value
    listed = (api.Answer(api.OK, each) for each in (members if isinstance(members, list) else ()))
    alive = {with_port(each.text("Addr"), each.pick("Port")) for each in listed if each.pick("Status") == ALIVE}
    return () if alive.intersection(places) or any(map(quorum.is_listening, places)) else tuple(servers)


def _twin(host: Host, agent: Agent, unit: Unit) -> str:
    """Return the other node; the two replace each other in the catalogue, so that alone shows it half of the time."""
    ident = agent.itself.text("Config", "NodeID")
    # After a new name or address, gossip and the catalogue have the former one for a while.
    if not ident or unit.is_younger_than(60):
        return ""
    if unit.invocation:
        log = run("journalctl", "-q", "-o", "cat", RECENT, "-n", "400", f"_SYSTEMD_INVOCATION_ID={unit.invocation}").out
        # A join succeeds only without a conflict.
        for name in dict.fromkeys(CONFLICT.findall(join.JOINED.split(log)[-1])):
            if not _has_other_id(host, agent, name):
                return str(name)
    if not agent.leader:
        return ""
    entry = api.ask(host, f"catalog/node/{ident}?stale", at=agent.place)
    name, address = entry.text("Node", "Node"), entry.text("Node", "Address")
    is_own = (name, address) == (agent.itself.text("Config", "NodeName"), agent.advertised)
    return f"{name} at {address}" if name and not is_own else ""


def _has_other_id(host: Host, agent: Agent, name: str) -> bool:
    """Return whether a node that the log names has joined with an ID of its own since."""
    members = api.ask(host, "agent/members", at=agent.place).value
    listed = (api.Answer(api.OK, each) for each in (members if isinstance(members, list) else ()))
    ids = {each.text("Tags", "id") for each in listed if each.text("Name") == name and each.pick("Status") == ALIVE}
    return bool(ids - {"", agent.itself.text("Config", "NodeID")})


def are_servers_in_maintenance(host: Host, agent: Agent) -> bool:
    """Return whether a maintenance is why the name of Consul's servers is not in DNS."""
    entries = api.ask(host, "health/service/consul?stale", at=agent.place).value
    servers = [api.Answer(api.OK, each) for each in entries] if isinstance(entries, list) else []
    checks = (check for each in servers for check in each.pick("Checks") or ())
    return any(api.Answer(api.OK, check).text("CheckID") == maintenance.OF_NODE for check in checks)
