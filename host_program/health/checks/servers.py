"""Check the item "servers": all servers are alive, there are three if there ever were, and no client is newer."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.consul import releases
from host_program.consul.quorum import HAD_THREE
from host_program.health.facts import Facts
from host_program.health.finding import Finding, ok, warn
from host_program.health.probes.servers import Servers
from host_program.settings import SET


def check(facts: Facts) -> Iterator[Finding]:
    """Check the Raft peers; without a leader, the item "joined" reports them."""
    servers, agent = facts.servers, facts.consul.agent
    if not servers.peers or not agent.leader or agent.is_leaving:
        return
    if servers.alive < servers.peers:
        # force-leave refuses a node that gossip does not know.
        how = f"operator raft remove-peer -address={servers.unseen[0]}" if servers.unseen else "force-leave -prune NODE"
        remove = f"if it is gone for good, on a server: consul-docker-host consul {how}"
        yield warn(counted(servers), f"start Consul there; {remove}")
    elif servers.peers < servers.expected:
        # Autopilot removes a failed server within seconds, unless min_quorum forbids that.
        yield warn(
            f"the cluster has only {servers.peers} of the {servers.expected} servers that bootstrap_expect names",
            f"start or replace the others; or on each server: {SET} BOOTSTRAP_EXPECT={servers.peers}",
        )
    elif servers.had_three:
        yield warn(
            f"the cluster had three servers and has {servers.peers}, so it survives the loss of none",
            "add servers with consul-docker-host token --server;"
            f" to accept fewer: consul-docker-host consul kv delete {HAD_THREE}",
        )
    elif servers.newer and servers.newer.is_other_series:
        series = releases.shown(servers.newer.server.release[:2])
        remedy = f"upgrade Consul on the servers, one at a time; or install Consul {series} on the client"
        yield warn(str(servers.newer), f"{remedy}, which the build setting consul.version does for new hosts")
    elif servers.is_visible:
        yield ok(counted(servers) + (f"; {servers.newer}" if servers.newer else ""))
    else:
        yield ok(f"{servers.peers} in the Raft configuration; ACLs hide whether all are alive (node:read)")


def counted(servers: Servers) -> str:
    """Return how many servers are alive, and which are not."""
    down = " ".join((*servers.failed, *servers.unseen))
    return f"{servers.alive} of {servers.peers} alive" + (f"; down: {down}" if down else "")
