"""Judge from what the servers report whether their cluster keeps its quorum while one of them restarts."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pyinfra_deploy.remote.script import one_line

# The smallest cluster that keeps its quorum without one server.
FEWEST = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class View:
    """One server's view of its cluster; ``healthy`` is None if its token may not read the autopilot's state.

    A server that has just returned is a peer at once, but votes only after it has been healthy for a while (10 s).
    ``voters`` counts those with a vote in the autopilot's list; without access to the list it is the number of peers.
    """

    leader: str
    is_leader: bool
    peers: int
    voters: int
    healthy: bool | None
    address: str = ""  # its own, without a port
    down: tuple[str, ...] = ()  # the Raft addresses of the voters that are unhealthy
    unseen: tuple[str, ...] = ()  # those of the peers of which neither the autopilot nor gossip tells it anything


def leaderless_servers(views: Mapping[str, View]) -> list[str]:
    """Return the servers of a cluster that has lost its leader.

    A server has no peers before its first election, and has peers afterwards even without a leader.
    """
    if any(view.leader for view in views.values()):
        return []
    return [name for name, view in views.items() if view.peers]


def without_port(address: str) -> str:
    """Return the IP address in a Raft address."""
    return address.rpartition(":")[0].strip("[]")


def quorum_of(views: Sequence[View], servers: int, expected: int = 0) -> str:
    """Return why the whole cluster could not survive the restart of one server; empty if it could.

    ``servers`` have been asked for their views, and the inventory describes a cluster of ``expected`` servers.
    """
    return why_unsettled(views, servers) or why_none_to_spare(views, expected)


def why_leaderless(views: Sequence[View]) -> str:
    """Return the reason if no server sees a leader; empty if one does."""
    return "" if any(view.leader for view in views) else "no server that answers has a leader"


def why_unsettled(views: Sequence[View], servers: int) -> str:
    """Return why the servers that were asked are not all healthy voters; other servers may be down."""
    if len(views) < servers:
        return f"{servers - len(views)} of {servers} servers cannot be reached"
    if len({view.leader for view in views}) != 1 or not views[0].leader:
        return "the servers do not agree on a leader"
    asked = {view.address for view in views}
    if ill := sorted({peer for view in views for peer in view.down if without_port(peer) in asked}):
        return f"Consul reports {one_line(', '.join(ill))} as unhealthy"
    if any(view.healthy is False and not view.down for view in views):
        return "the autopilot reports the servers as unhealthy"
    if (voters := min(view.voters for view in views)) < servers:
        return f"only {voters} of {servers} servers vote"
    return ""


def why_none_to_spare(views: Sequence[View], expected: int, returning: int = 0) -> str:
    """Return why restarting one server would cost the quorum; empty if it would not.

    ``returning`` servers count as healthy, because the deploy repairs or adds them first. A cluster of one or two
    servers always loses its quorum, and passes so that it can be upgraded at all.
    """
    peers = max(view.peers for view in views)
    # Autopilot may have removed a dead server from the peers, but it never gets from three to one.
    size = max(peers, expected)
    if peers == 1 or size < FEWEST:
        return ""
    asked = {view.address for view in views}
    unseen = set(views[0].unseen).intersection(*(view.unseen for view in views))
    missing = {peer for peer in unseen if without_port(peer) not in asked}.union(*(view.down for view in views))
    voters = min(view.voters for view in views)
    healthy = voters - len(missing)
    if healthy + returning - 1 > max(voters, FEWEST) // 2:
        return ""
    reason = (
        f"a restart of Consul would cost the cluster its quorum: only {healthy} of {size} servers are healthy voters"
    )
    return f"{reason} (missing: {one_line(', '.join(sorted(missing)))})" if missing else reason
