"""Find out which servers the cluster has, which of them are alive, and whether they work without this host.

Nothing here needs a token that has operator rights.
"""

from __future__ import annotations

import re
from functools import partial
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import api, mixed
from host_program.consul.api import ALIVE, Answer
from host_program.consul.config.effective import Effective
from host_program.consul.quorum import REDUNDANT, had_three_servers
from host_program.health.probes import journal
from host_program.health.probes.consul import Agent, Consul, is_server
from host_program.health.probes.join import NO_SUCH_TOKEN
from host_program.settings import Host, membership
from host_program.system.http import with_port
from host_program.system.output import shorten
from host_program.system.systemd import Unit
from host_program.system.threads import start_thread

# An agent logs this when it tries to join, and when a member tries to reconnect to it. Both happen every 30 s.
UNDECRYPTED = re.compile(
    r"[Ff]ailed to join \[?([0-9a-f.:]+?)\]?(?::\d+)?: [Nn]o installed keys could decrypt"
    r"|memberlist: .*[Nn]o installed keys could decrypt the message from=\[?([0-9a-f.:]+?)\]?:\d+(?![\w.:])"
)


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
    sees_all, name = itself.pick("Config", "Server"), shorten(itself.text("Config", "NodeName"))
    compared = [each for each in mixed.agents(members) if sees_all or each.is_server or each.name == name]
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


class Isolation(NamedTuple):
    """``leading`` are servers that have a leader, although this host has none or sees no quorum.

    ``other_key`` is one of them whose gossip this host cannot decrypt.
    """

    leading: tuple[str, ...] = ()
    other_key: str = ""
    is_token_retired: bool = False


def probe_isolation(host: Host, consul: Consul, servers: Servers, unit: Unit) -> Isolation:
    """Ask the other servers only if this host sees no working cluster."""
    if _is_token_retired(host, consul, servers):
        return Isolation(is_token_retired=True)
    agent = consul.agent
    # Raft does not use the gossip key, so a server without that key may still know the leader.
    if not agent.is_answering or (agent.leader and servers.alive >= servers.quorum):
        return Isolation()
    log = journal.read_recent(unit, seconds=180, lines=5000) if host.member else ""
    senders = {joined or sender for joined, sender in UNDECRYPTED.findall(log)}
    if not senders and (agent.leader or not servers.peers):
        return Isolation()
    from host_program.consul.outage.servers import find_leading  # noqa: PLC0415 - a healthy host does not need it

    leading = tuple(find_leading(host, consul.effective))
    return Isolation(leading, next((address for address in leading if address in senders), ""))


def _is_token_retired(host: Host, consul: Consul, servers: Servers) -> bool:
    """Return whether the cluster does not know the agent's token, which `init` or `join` has stored."""
    if not host.member or host.member.is_forming or host.values["AGENT_TOKEN_FILE"] != membership.path("agent.token"):
        return False
    if consul.unsigned:
        return NO_SUCH_TOKEN in consul.unsigned.reason
    # A restarted server applies its log only under a leader, and until then does not know the latest tokens.
    if not consul.agent.leader:
        return False
    # The only server has nobody who could give it other secrets.
    is_only_server = host.member.is_server and servers.peers <= 1
    return not is_only_server and NO_SUCH_TOKEN in api.with_reason("", consul.agent.itself)


class Outage(NamedTuple):
    """The servers' RPC endpoints that were ``asked``, and whether one accepts connections now.

    ``leading`` is a server that has a leader, and ``has_gossip`` whether an agent could join there.
    ``is_watched``: the package restarts the agent once a leader is reachable, which it has if ``was_restarted``.
    ``unknown`` describes an answer that does not show whether a server has a leader.
    """

    asked: tuple[str, ...] = ()
    is_listening: bool = False
    leading: str = ""
    has_gossip: bool = False
    is_watched: bool = False
    was_restarted: bool = False
    unknown: str = ""


def has_lost_servers(host: Host, consul: Consul, servers: Servers) -> bool:
    """Return whether this is a client that reaches none of its servers."""
    agent = consul.agent
    is_lost = consul.unsigned or (agent.is_answering and not agent.leader and not servers.peers)
    return bool(is_lost) and not is_server(host, agent, consul.effective)


def probe_outage(host: Host, config: Effective) -> Outage | None:
    """Ask the servers directly, because the log may be minutes old; None if this host knows the address of none."""
    from host_program.consul.outage import lookout, servers  # noqa: PLC0415 - a healthy host does not need them
    from host_program.consul.quorum import is_listening  # noqa: PLC0415

    # What a cloud or a template yields is not known here.
    entries = [each for each in servers.entries(host, config) if "provider=" not in each and "{{" not in each]
    addresses = [servers.split_port(each)[0] for each in entries]
    if host.root or not addresses:
        return None
    port = config.config.number("ports.server", 8300)
    asked = tuple(dict.fromkeys(with_port(each, port) for each in addresses))
    probes = [start_thread(partial(is_listening, each)) for each in asked]
    found = servers.survey(host, config)
    leading = found.leading
    joinable = next((each for each in leading if servers.accepts_gossip(host, config, each)), "")
    return Outage(
        asked=asked,
        is_listening=any(probe.result() for probe in probes),
        leading=joinable or "".join(leading[:1]),
        has_gossip=bool(joinable),
        is_watched=lookout.is_watched(host),
        was_restarted=bool(state.CONSUL_OUTAGE.read(host)),
        unknown=found.doubt,
    )
