"""Ask a server for its view of the cluster, and judge whether the cluster bears the restart of one server."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from consul_docker_host.fleet.session import Session
from pyinfra_deploy.facts import Api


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


def leaderless_servers(views: Mapping[str, View]) -> list[str]:
    """Return the servers of a cluster that has lost its leader.

    A server has no peers before its first election, and has peers afterwards even without a leader.
    """
    if any(view.leader for view in views.values()):
        return []
    return [name for name, view in views.items() if view.peers]


def view_of(opened: Session, host: Any) -> View:
    """Return a server's view, as its own agent reports it."""

    def answer(path: str) -> Any:
        try:
            return json.loads(opened.fact(host, Api, path=path))
        except ValueError:
            return None

    leader, peers, own, pilot = (
        answer(path) for path in ("status/leader", "status/peers", "agent/self", "operator/autopilot/health")
    )
    address = str(((own or {}).get("Member") or {}).get("Addr", "?"))
    listed = pilot.get("Servers") if isinstance(pilot, dict) else None
    return View(
        leader=leader or "",
        is_leader=bool(leader) and str(leader).rpartition(":")[0].strip("[]") == address,
        peers=len(peers or ()),
        voters=len(peers or ()) if listed is None else sum(1 for server in listed if server.get("Voter")),
        healthy=bool(pilot.get("Healthy")) if isinstance(pilot, dict) else None,
    )


def quorum_of(views: Sequence[View], servers: int) -> str:
    """Return why the cluster could not survive the restart of one server; empty if it could.

    Every server of the inventory must be present: of three, one may restart while the other two vote.
    """
    if len(views) < servers:
        return f"{servers - len(views)} of {servers} servers cannot be reached"
    if len({view.leader for view in views}) != 1 or not views[0].leader:
        return "the servers do not agree on a leader"
    if any(view.healthy is False for view in views):
        return "the autopilot reports the servers as unhealthy"
    if (voters := min(view.voters for view in views)) < servers:
        return f"only {voters} of {servers} servers vote"
    return ""
