"""Find out whether the cluster works without this host, and whether the host has missed a rotation of its secrets."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program.consul import api
from host_program.health.probes.consul import Consul
from host_program.health.probes.join import NO_SUCH_TOKEN
from host_program.health.probes.servers import Servers
from host_program.settings import Host, membership
from host_program.system.process import run
from host_program.system.systemd import Unit

# An agent logs this when it tries to join, and when a member tries to reconnect to it. Both happen every 30 s.
UNDECRYPTED = re.compile(
    r"[Ff]ailed to join \[?([0-9a-f.:]+?)\]?(?::\d+)?: [Nn]o installed keys could decrypt"
    r"|memberlist: .*[Nn]o installed keys could decrypt the message from=\[?([0-9a-f.:]+?)\]?:\d+(?![\w.:])"
)
RECENT = ("--since=-180s", "-n", "5000")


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
    senders = _find_undecrypted(unit) if host.member else set()
    if not senders and (agent.leader or not servers.peers):
        return Isolation()
    leading = _find_leading(host, consul)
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


def _find_undecrypted(unit: Unit) -> set[str]:
    """Return the addresses of the members whose messages the running agent has recently failed to decrypt."""
    if not unit.invocation:
        return set()
    log = run("journalctl", "-q", "-o", "cat", *RECENT, f"_SYSTEMD_INVOCATION_ID={unit.invocation}").out
    return {joined or sender for joined, sender in UNDECRYPTED.findall(log)}


def _find_leading(host: Host, consul: Consul) -> tuple[str, ...]:
    """Return the addresses of the other servers that have a leader."""
    from host_program.consul.outage import servers  # noqa: PLC0415 - a healthy host does not need it

    return tuple(servers.find_leading(host, consul.effective))
