"""Find out which servers the cluster has and which of them are alive, without a token that has operator rights."""

from __future__ import annotations

from typing import Any, NamedTuple

from host_program.consul import api, mixed
from host_program.consul.api import ALIVE, Answer
from host_program.consul.quorum import REDUNDANT, had_three_servers
from host_program.health.probes.consul import Agent
from host_program.settings import Host
from host_program.system.http import with_port
from host_program.system.output import shorten


class Servers(NamedTuple):
    """The servers in the Raft configuration (``peers``), as this agent sees them; none while a cluster is forming.

    ``failed`` are the names of those that gossip has seen go, and ``unseen`` the addresses of those that it has not
    seen since this agent's start. ``is_visible`` is false if ACLs hide members. ``expected`` is the servers'
    bootstrap_expect. Only a server knows the ``voters``. ``newer`` are clients with a newer Consul than a server:
    a server lists them all, and a client only itself. ``had_three`` is only asked for where there are fewer.
    """

    peers: int = 0
    failed: tuple[str, ...] = ()
    unseen: tuple[str, ...] = ()
    is_visible: bool = False
    expected: int = 0
    voters: int | None = None
    newer: mixed.Newer | None = None
    had_three: bool = False

    @property
    def alive(self) -> int:
        """How many peers are not known to be down."""
        return self.peers - len(self.failed) - len(self.unseen)

    @property
    def quorum(self) -> int:
        """How many servers a leader needs."""
        return (self.voters or self.peers) // 2 + 1


def probe_servers(host: Host, agent: Agent) -> Servers:
    """Ask an agent that answers for the peers and the members."""
    if not (agent.itself.is_ok or agent.itself.is_refused):
        return Servers()
    peers = api.ask(host, "status/peers", at=agent.place).value
    if not peers or not isinstance(peers, list):
        return Servers()
    members = api.ask(host, "agent/members", at=agent.place).value if agent.itself.is_ok else None
    has_shrunk = bool(host.member) and len(peers) < REDUNDANT and had_three_servers(host)
    return compare([str(each) for each in peers], members, agent.itself)._replace(had_three=has_shrunk)


def compare(peers: list[str], members: Any, itself: Answer) -> Servers:
    """Return the state of each peer by the list of members."""
    listed = [Answer(api.OK, each) for each in members] if isinstance(members, list) else []
    count = itself.text("Stats", "serf_lan", "members")
    is_visible = bool(listed) and len(listed) >= (int(count) if count.isdigit() else 0)
    servers = [each for each in listed if each.text("Tags", "role") == "consul"]
    alive = {_address(each): each for each in servers if each.pick("Status") == ALIVE}
    names = {_address(each): each.text("Name") for each in servers}
    missing = [each for each in peers if each not in alive]
    # Raft may know a server by another address than gossip does.
    may_lack = is_visible and len(alive) < len(peers)
    expected = [int(tag) for each in alive.values() if (tag := each.text("Tags", "expect")).isdecimal()]
    is_server, name = itself.pick("Config", "Server"), shorten(itself.text("Config", "NodeName"))
    compared = [each for each in mixed.agents(members) if is_server or each.is_server or each.name == name]
    return Servers(
        peers=len(peers),
        failed=tuple(shorten(names[each]) for each in missing if each in names),
        unseen=tuple(shorten(each) for each in missing if may_lack and each not in names),
        is_visible=is_visible,
        expected=min(expected, default=0),
        voters=itself.text("Stats", "raft", "latest_configuration").count("Suffrage:Voter") or None,
        newer=mixed.newer_clients(compared),
    )


def _address(member: Answer) -> str:
    return with_port(member.text("Addr"), member.pick("Tags", "port"))
