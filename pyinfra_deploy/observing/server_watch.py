"""Ask the servers for their views during a deploy, and wait until their cluster is ready for the next step."""

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.planning.hosts import Fleet, Names
from pyinfra_deploy.planning.plan import restart_refusal
from pyinfra_deploy.planning.quorum import (
    FEWEST,
    View,
    leaderless_servers,
    quorum_of,
    why_leaderless,
    why_unsettled,
    without_port,
)
from pyinfra_deploy.planning.schedule import Wave
from pyinfra_deploy.remote.agent import read_api
from pyinfra_deploy.ssh.session import Tell

# A server that has just returned votes within this time: it must be stable for 10 s, and autopilot looks every 10 s.
_VOTE_SECONDS = 25.0
# The status of a member that gossip reaches.
_ALIVE = 1
Views = Mapping[str, View]


@dataclass(kw_only=True)
class ServerWatch:
    """The questions of one step of a deploy; ``fleet`` gets the answers, and no wait is longer than ``seconds``."""

    fleet: Fleet
    hosts: Hosts
    ask: Callable[[Hosts], dict[str, View]]
    tell: Tell
    seconds: float
    fresh: Views  # the answers that the servers have just given

    def ask_left_out(self) -> None:
        """Ask the servers that --limit leaves out, on which the quorum and the advised commands depend."""
        others = [name for name, target in self.fleet.targets.items() if target.is_server and not target.is_chosen]
        self._ask_reachable(others)
        self.fleet = replace(self.fleet, silent_servers=tuple(name for name in others if name not in self.fleet.views))

    def observe(self, datacenter: str) -> None:
        """Ask for the servers' views; wait for an election or a new voter, unless the deploy is refused anyway."""
        servers = servers_to_ask(self.fleet, datacenter)
        if not servers or not all(map(self.fleet.takes_part, self.fleet.servers(datacenter))):
            self._ask_reachable(servers)
            return
        self.await_election(self._data_of(servers))
        deadline = time.monotonic() + min(_VOTE_SECONDS, self.seconds)
        while restart_refusal(self.fleet, datacenter) and time.monotonic() < deadline:
            self.tell("", f"wait until the cluster can spare a server, for up to {_VOTE_SECONDS:g} s")
            time.sleep(1)
            self._ask_reachable(self.fleet.all_servers(datacenter))

    def await_election(self, servers: Hosts) -> None:
        """Ask these servers until their cluster is not between two leaders."""
        deadline = time.monotonic() + self.seconds
        self._note(self.ask(servers))
        while leaderless_servers(self.fresh) and time.monotonic() <= deadline:
            time.sleep(1)
            self._note(self.ask(servers))

    def await_turn(self, wave: Wave, changed: Collection[str]) -> None:
        """Wait for what a wave needs of the servers after these hosts have changed."""
        for servers in wave.leaders_before:
            self._await(self._data_of(servers), self._fresh_views(servers), why_leaderless)
        for servers in wave.quorums_before:
            if any(name in changed for name in servers):
                self._await_hidden_vote(servers)
            self.await_quorum(self._data_of(servers), self._fresh_views(servers))
        # A server that was outside the cluster may have a vote to lose by now.
        down = self.fleet.down_servers()
        self._ask_reachable([name for name in wave.hosts if name in down])

    def await_quorum(self, servers: Hosts, views: Views) -> None:
        """Wait until the cluster of these servers bears a restart."""
        datacenters = {target.datacenter for name, target in self.fleet.targets.items() if name in servers}
        expected = max(map(self.fleet.expected_servers, datacenters), default=0)
        self._await(servers, views, partial(quorum_of, servers=len(servers), expected=expected))

    def await_voters(self, servers: Names) -> None:
        """Wait until these servers are healthy voters."""
        self._await(self._data_of(servers), {}, partial(why_unsettled, servers=len(servers)))

    def _await_hidden_vote(self, servers: Names) -> None:
        """Give the server of the last turn the time to get its vote back, if no token may read who votes."""
        views = self.fleet.views_of(servers).values()
        size = max([len(servers), *(view.peers for view in views)])
        if size >= FEWEST and all(view.healthy is None for view in views):
            self.tell("", f"wait {_VOTE_SECONDS:g} s for the last server's vote, which only operator:read would show")
            time.sleep(min(_VOTE_SECONDS, self.seconds))
            self.fresh = {}

    def _await(self, servers: Hosts, views: Views, why_not: Callable[[Sequence[View]], str]) -> None:
        """Ask the servers, unless ``views`` suffice, until ``why_not`` finds no fault; else stop the deploy."""
        deadline = time.monotonic() + self.seconds
        step = f"wait until the servers are a healthy quorum, for up to {self.seconds:g} s"
        self.tell("", step)
        views = views or self.ask(servers)
        while (reason := why_not(list(views.values()))) and time.monotonic() <= deadline:
            self.tell("", f"{step}: {reason}")
            time.sleep(1)
            views = self.ask(servers)
        self._note(views)
        self.tell("", "")
        if reason:
            raise DeployStoppedError(reason)

    def _fresh_views(self, servers: Names) -> Views:
        return self.fleet.views_of(servers) if all(name in self.fresh for name in servers) else {}

    def _ask_reachable(self, servers: Sequence[str]) -> None:
        if reachable := [name for name in servers if not self.fleet.is_unreachable(name)]:
            self._note(self.ask(self._data_of(reachable)))

    def _data_of(self, names: Sequence[str]) -> Hosts:
        return {name: self.hosts[name] for name in names}

    def _note(self, views: Views) -> None:
        self.fleet = replace(self.fleet, views={**self.fleet.views, **views})
        self.fresh = views


def servers_to_ask(fleet: Fleet, datacenter: str) -> Names:
    """Return the servers whose views the plan needs: the chosen ones if one changes, others if no leader is seen."""
    hosts = fleet.datacenters[datacenter]
    if chosen := fleet.servers(datacenter):
        is_needed = any(name in fleet.changing or fleet.is_unreachable(name) for name in chosen)
        return tuple(filter(fleet.takes_part, chosen)) if is_needed else ()
    has_leader = any(seen.sees_leader for name, seen in fleet.observed.items() if name in hosts)
    is_needed = any(target.needs_leader for name, target in fleet.changing.items() if name in hosts)
    answering = tuple(name for name in fleet.all_servers(datacenter) if not fleet.is_unreachable(name))
    return answering if is_needed and not has_leader else ()


def read_view() -> View:
    """Return the current server's view, as its own agent reports it."""
    leader, peers, itself = read_api("status/leader", "status/peers", "agent/self")
    leader, peers = str(leader or ""), peers or ()
    address = str(((itself or {}).get("Member") or {}).get("Addr", "?"))
    is_leader = without_port(leader) == address
    view = View(leader=leader, is_leader=is_leader, peers=len(peers), voters=len(peers), healthy=None, address=address)
    if not leader:
        return view
    if report := read_api("operator/autopilot/health")[0]:
        return _with_autopilot(view, report)
    return _with_gossip(view, peers, read_api("agent/members")[0] or ())


def _with_autopilot(view: View, report: Mapping[str, Any]) -> View:
    """Add the report of https://developer.hashicorp.com/consul/api-docs/operator/autopilot to a view."""
    voters = [each for each in report.get("Servers") or () if each.get("Voter")]
    down = tuple(str(each.get("Address")) for each in voters if each.get("Healthy") is False)
    return replace(view, voters=len(voters), healthy=bool(report.get("Healthy")), down=down)


def _with_gossip(view: View, peers: Sequence[str], members: Sequence[Mapping[str, Any]]) -> View:
    """Add to a view what the list of members says of the peers; ACLs may hide some members."""
    servers = [each for each in members if (each.get("Tags") or {}).get("role") == "consul"]
    known = {each.get("Addr") for each in servers}
    failed = known - {each.get("Addr") for each in servers if each.get("Status") == _ALIVE}
    down = tuple(peer for peer in peers if without_port(peer) in failed)
    return replace(view, down=down, unseen=tuple(peer for peer in peers if without_port(peer) not in known))
