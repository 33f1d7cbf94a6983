"""Deploy to a fleet: first the servers one at a time, then the clients in waves, until a wave is not healthy.

All hosts are compared with the inventory first, and only those that differ, or are not healthy, are dealt with. A
stopped deploy leaves no state, so the next run resumes where this one stopped.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from consul_docker_host.fleet.cluster import NoTokenError, invited
from consul_docker_host.fleet.outcome import Outcome, State
from consul_docker_host.fleet.placement import Placement, names_on
from consul_docker_host.fleet.session import Session, Tell, ask, names_of, run_steps, silent
from consul_docker_host.fleet.waves import any_succeeded, by_datacenter, is_sound, servers_in_order, wave_size
from consul_docker_host.fleet.witness import confirmed
from pyinfra_deploy.application_secrets import LOG_IN, WRITE
from pyinfra_deploy.applications import CHOOSE, COMPOSE
from pyinfra_deploy.cluster import INIT, JOIN
from pyinfra_deploy.data import APPLICATIONS
from pyinfra_deploy.facts import Api
from pyinfra_deploy.host import APPLY, INSTALL, WAIT

QUORUM_SECONDS = 90.0
# The steps that a client can take before its servers, unlike a change of Consul or of the cluster's secrets.
REPAIRS = frozenset((CHOOSE, WRITE, LOG_IN, INSTALL, COMPOSE, APPLY, WAIT))
Hosts = Mapping[str, Mapping[str, Any]]


class HaltError(Exception):
    """Stops the deploy before the next wave; the text is the reason."""


@dataclass(kw_only=True)
class Rollout:
    """One deploy: its hosts, its steps, and the results so far."""

    hosts: Hosts
    steps: Callable[[], object]
    sizes: tuple[str, ...]
    dry: bool
    tell: Tell
    say: Callable[[str], None]
    is_removal: bool = False
    prepare: Callable[[], str] = str  # runs before the first wave; returns why the deploy must stop, or nothing
    fault: Callable[[], str] = str  # runs before each wave; returns why the deploy must stop, or nothing
    secure_servers: Hosts = field(default_factory=dict)  # those that make join tokens, also outside of ``hosts``
    planned: dict[str, tuple[str, ...]] = field(default_factory=dict)  # by host, the steps that would change it
    done: dict[str, Outcome] = field(default_factory=dict)
    postponed: dict[str, Outcome] = field(default_factory=dict)  # servers that are done but for new applications
    checks: dict[str, Any] = field(default_factory=dict)  # by host, its check at the comparison
    stopped: str = ""
    placement: Placement = field(init=False)

    def __post_init__(self) -> None:
        self.placement = Placement(self.hosts, {})

    def outcomes(self) -> tuple[Outcome, ...]:
        """Return the results of all hosts in the inventory's order, also of those that were not tried."""
        waiting = {name: replace(outcome, state=State.WAITING) for name, outcome in self.postponed.items()}
        known = self.done | waiting
        return tuple(
            replace(known.get(name) or Outcome(host=name, state=State.WAITING), applications=self.applications(name))
            for name in self.hosts
        )

    def applications(self, name: str) -> tuple[str, ...]:
        """Return the applications that a host is to run."""
        return () if self.is_removal else names_on(self.hosts[name])

    def run(self) -> None:
        """Deploy to all hosts, or stop with a reason."""
        if reason := self.prepare():
            self.stop(f"stopped before the first host: {reason}")
            return
        try:
            self.compare()
            self.roll()
        except HaltError as halt:
            self.stop(str(halt))

    def is_up_to_date(self) -> bool:
        """Return whether no host needs anything, and record that; such a deploy changes nothing and needs no lock."""
        self.tell("", "compare all hosts with the inventory")
        names = list(self.hosts)
        outcomes: list[Outcome] = []
        # A fleet that has to change mostly differs at its first host, and is compared again under the lock.
        for part in filter(None, (names[:1], names[1:])):
            outcomes += run_steps({name: self.hosts[name] for name in part}, self.steps, dry=True, tell=silent)
            if not all(map(needs_nothing, outcomes)):
                return False
        self.tell("", "")
        for outcome in outcomes:
            self.skip(outcome)
        return True

    def skip(self, outcome: Outcome) -> None:
        """Record a host that needs nothing."""
        self.done[outcome.host] = replace(outcome, state=State.OK)
        self.tell(outcome.host, "ok")

    def compare(self) -> None:
        """Record the hosts that need nothing, and the clients that cannot be changed; change none."""
        if self.dry or self.is_removal:
            return
        self.tell("", "compare all hosts with the inventory")
        outcomes = run_steps(self.hosts, self.steps, dry=True, tell=silent, checks=self.checks)
        self.tell("", "")
        self.planned = {outcome.host: outcome.changed for outcome in outcomes}
        self.placement = Placement(self.hosts, {outcome.host: outcome for outcome in outcomes})
        servers = set(names_of(self.hosts, "server"))
        for outcome in outcomes:
            if needs_nothing(outcome):
                self.skip(outcome)
            elif not outcome.is_good and outcome.host not in servers:
                self.done[outcome.host] = outcome
                self.tell(outcome.host, f"{outcome.state.value}: {outcome.reason.partition(chr(10))[0]}")
        ill = [outcome for outcome in outcomes if not outcome.is_good and outcome.host in servers]
        if ill:
            self.done |= {outcome.host: outcome for outcome in ill}
            raise HaltError(f"stopped before the first host: {bad_names(ill)}")

    def left(self, role: str) -> list[str]:
        """Return the hosts of a role that are still to be dealt with."""
        return [name for name in names_of(self.hosts, role) if name not in self.done]

    def roll(self) -> None:
        """Deploy to servers and clients in their order."""
        datacenters = by_datacenter(self.hosts).values()
        if self.dry:
            self.wave(list(self.hosts), "all hosts")
        elif self.is_removal:
            # Clients are removed first, so that the remaining ones always find their servers.
            self.roll_clients()
            servers = self.left("server")
            if servers and not self.stopped:
                self.wave(servers, "servers")
        elif self.repair_clients() and self.roll_awaited() and all(map(self.roll_servers, datacenters)):
            self.roll_clients()

    def roll_awaited(self) -> bool:
        """Deploy to the clients that a server's applications wait for, unless Consul is to change on the servers."""
        servers, clients = self.left("server"), self.left("client")
        if not all(REPAIRS.issuperset(self.planned[name]) for name in servers):
            return True
        updated = [name for name in servers if self.placement.wanted[name] <= self.placement.running[name]]
        return self.roll_waves(
            [name for name in clients if any(self.placement.waits_for(each, name) for each in updated)]
        )

    def repair_clients(self) -> bool:
        """Deploy to the clients with a failing application whose last instance may be on a server that is to change."""
        servers = self.left("server")
        for name in self.left("client"):
            if REPAIRS.issuperset(self.planned[name]) and self.placement.relies_on(name, servers):
                outcomes = self.wave([name], f"client {name}, whose application fails")
                if not is_sound(outcomes):
                    return self.stop(f"stopped before the servers: {bad_names(outcomes)}")
        return True

    def wave(self, names: Sequence[str], title: str) -> list[Outcome]:
        """Deploy to these hosts in parallel."""
        if reason := self.fault():
            raise HaltError(f"stopped before {title}: {reason}")
        self.say(f"== {title}: {', '.join(names[:5])}{' ...' if len(names) > 5 else ''}")
        narrowed = {name: data for name in names if (data := self.without_new_applications(name))}
        chosen = {name: narrowed.get(name, self.hosts[name]) for name in names}
        joining = {name: data for name, data in chosen.items() if JOIN in self.planned.get(name, ())}
        try:
            with invited(joining, self.secure_servers, self.say) as with_tokens:
                chosen |= with_tokens
                outcomes = list(run_steps(chosen, self.steps, dry=self.dry, tell=self.tell, checks=self.checks))
        except NoTokenError as error:
            raise HaltError(f"stopped before {title}: {error}") from None
        if not self.dry and not self.is_removal:
            ready = [name for name, outcome in self.done.items() if outcome.is_good]
            outcomes = confirmed(outcomes, self.hosts, ready, self.tell)
        for outcome in outcomes:
            name = outcome.host
            self.done[name] = outcome.following(self.done[name]) if name in self.done else outcome
            self.postponed.pop(name, None)
            if name in narrowed and outcome.is_good:
                self.postponed[name], self.planned[name] = outcome, ()
        return outcomes

    def without_new_applications(self, name: str) -> dict[str, Any]:
        """Return the data of a server whose new applications wait for other hosts, which need the server; else none."""
        wanted, running = self.placement.wanted[name], self.placement.running[name]
        if self.dry or self.is_removal or name not in self.left("server") or wanted <= running:
            return {}
        if not self.placement.awaited(name, [*self.left("server"), *self.left("client"), *self.postponed]):
            return {}
        return {**self.hosts[name], APPLICATIONS: sorted(application for _, application in wanted & running)}

    def stop(self, reason: str) -> bool:
        """Record why the deploy stops; no more hosts are changed."""
        left = sum(name not in self.done for name in self.hosts)
        self.stopped = reason
        if left:
            self.stopped += f"; {f'{left} hosts were' if left != 1 else '1 host was'} not tried"
        return False

    def roll_servers(self, datacenter: Hosts) -> bool:
        """Deploy to the servers of a datacenter and return whether clients may follow.

        In a running cluster servers follow one at a time, the leader last, each once the quorum is healthy; those
        outside the quorum come first. Without a cluster all form it together, because one could not elect a leader,
        unless one starts it with `init`.
        """
        servers = names_of(datacenter, "server")
        is_started = self.start_cluster(servers)
        waiting = [name for name in servers if name not in self.done]
        if not waiting:
            return True
        chosen = {name: self.hosts[name] for name in servers}
        views = self.settled_views(chosen)
        if leaderless := leaderless_servers(views):
            names = ", ".join(leaderless)
            reason = f"{names}: the cluster has lost its leader; bring back enough servers for it to elect one"
            return self.stop(f"stopped before the servers: {reason}")
        if not is_started and not any(view.leader for view in views.values()):
            outcomes = self.wave(waiting, "servers, to form a cluster")
            return all(outcome.is_good for outcome in outcomes) or self.stop("stopped at the servers")
        members = {name: self.hosts[name] for name, view in views.items() if view.leader}
        members |= {name: self.hosts[name] for name in servers if name not in views}
        # A server that answers but sees no leader has no vote to lose: it is new, or the last deploy stopped at it.
        outside = [name for name in servers if name not in members]
        left = [name for name in (*outside, *(each for each in servers if each in members)) if name not in self.done]
        # These views are as good as new ones until a server has been changed.
        fresh = {} if outside else views
        while left:
            name = left[0]
            if name in members:
                # The leader may have changed since the last server, so the order is decided at each one.
                reason, leader = self.settled_quorum(members, fresh)
                name = self.placement.ready(servers_in_order(left, leader))[0]
                if reason:
                    return self.stop(f"stopped before server {name}: {reason}")
            left.remove(name)
            fresh = {}
            if not all(outcome.is_good for outcome in self.wave([name], f"server {name}")):
                return self.stop(f"stopped at server {name}")
            # The quorum was healthy before a member's turn, and stays so if its agent has not stopped.
            is_settled = name in members and self.done[name].has_same_agent
            members[name] = self.hosts[name]
        reason = "" if is_settled else self.settled_quorum(members)[0]
        return self.stop(f"stopped after the servers: {reason}") if reason else True

    def start_cluster(self, servers: Sequence[str]) -> bool:
        """Deploy to the server that is to run `init`, and return whether there is one."""
        first = [name for name in servers if INIT in self.planned.get(name, ())]
        if first and not self.wave(first, f"server {first[0]}, to start the cluster")[0].is_good:
            raise HaltError(f"stopped at server {first[0]}")
        return bool(first)

    def settled_views(self, servers: Hosts) -> dict[str, View]:
        """Return the servers' views of the cluster, after waiting for a running election."""
        deadline = time.monotonic() + QUORUM_SECONDS
        while True:
            views, _ = ask(servers, view_of, self.tell)
            if not leaderless_servers(views) or time.monotonic() > deadline:
                return views
            time.sleep(1)

    def settled_quorum(self, servers: Hosts, views: Mapping[str, View] | None = None) -> tuple[str, str]:
        """Wait until these servers are a healthy quorum; return why they are not, empty if they are, and the leader.

        ``views`` are answers that the servers have just given.
        """
        deadline = time.monotonic() + QUORUM_SECONDS
        self.tell("", "wait until the servers are a healthy quorum")
        while True:
            views = views or ask(servers, view_of, silent)[0]
            reason = quorum_of(list(views.values()), len(servers))
            if not reason or time.monotonic() > deadline:
                self.tell("", "")
                return reason, next((name for name, view in views.items() if view.is_leader), "")
            views = None
            time.sleep(1)

    def roll_clients(self) -> None:
        """Deploy to the clients, and start the applications that servers have postponed."""
        self.roll_waves([*self.postponed, *self.left("client")])

    def roll_waves(self, left: list[str]) -> bool:
        """Deploy to these hosts in waves; stop and return False after the first wave that is not healthy."""
        count, number, kind = len(left), 0, "hosts" if self.postponed else "clients"
        while left:
            size = wave_size(self.sizes, number, count)
            names = left[:size] if self.is_removal else self.placement.next_wave(left, size, self.finished())
            outcomes = self.wave(names, f"wave {number + 1}, {len(names)} of {count} {kind}")
            if is_sound(outcomes):
                left = [name for name in left if name not in names]
            elif overtaken := self.give_up_order(outcomes, left):
                if not self.roll_waves(overtaken):
                    return False
                passed = {*overtaken, *(outcome.host for outcome in outcomes if outcome.is_good)}
                left = [name for name in left if name not in passed]
            else:
                return self.stop(f"stopped at wave {number + 1}: {bad_names(outcomes)}")
            # A first host that could not be reached proves nothing, so the next wave is as small as this one.
            number += any_succeeded(outcomes)
        return True

    def finished(self) -> dict[str, Outcome]:
        """Return the results of the hosts that have no postponed application."""
        return {name: outcome for name, outcome in self.done.items() if name not in self.postponed}

    def give_up_order(self, wave: Sequence[Outcome], left: Sequence[str]) -> list[str]:
        """Return the hosts to deploy to before a failed wave is repeated, if the order of cdh.toml may be wrong."""
        failed = [outcome.host for outcome in wave if not outcome.is_good]
        others = [name for name in left if name in failed or all(name != outcome.host for outcome in wave)]
        overtaken = self.placement.overtaken(failed, others, self.finished()) if self.placement.ranks else []
        if self.is_removal or not overtaken:
            return []
        self.say(f"{bad_names(wave)}, and may need an application that cdh.toml lists later than its own")
        self.say("  going on in the order of the inventory; list each application after those that it needs")
        self.placement.ranks.clear()
        return overtaken


def needs_nothing(outcome: Outcome) -> bool:
    """Return whether a comparison found a host that is healthy and as the inventory describes it."""
    return outcome.state is State.PLANNED and not outcome.changed


def bad_names(outcomes: Sequence[Outcome]) -> str:
    """Return the hosts that failed, with their states."""
    return ", ".join(f"{outcome.host} is {outcome.state.value}" for outcome in outcomes if not outcome.is_good)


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
