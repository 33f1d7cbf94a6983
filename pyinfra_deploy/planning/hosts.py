"""What a plan is made from: the hosts as the inventory wants them, and as they were found. No host is asked here."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from pyinfra_deploy.inventory.additions import COMPOSE, DOCKER, Needs
from pyinfra_deploy.inventory.data import APPLICATIONS, PROTECT, must_be_ok, with_defaults
from pyinfra_deploy.inventory.index import applications_index, unnamed_data
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.placement import Application, order_of, placed_on
from pyinfra_deploy.planning.quorum import View
from pyinfra_deploy.planning.secret_values import Secrets
from pyinfra_deploy.planning.waves import datacenter_of
from pyinfra_deploy.record.history import History
from pyinfra_deploy.remote.check_report import FINE, Drift
from pyinfra_deploy.steps.names import CHOOSE, WAIT

Names = tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """A host of the inventory."""

    datacenter: str = ""
    is_server: bool = False
    is_chosen: bool = True  # --limit does not leave it out
    is_protected: bool = False
    needs_leader: bool = False  # it is healthy only in a cluster that has one
    applications: Names | None = ()  # None if only its package knows them
    order: Names = ()  # the applications of its package, as cdh.toml lists them
    with_data: Names = ()  # those of them that keep data
    needing_host: Names = ()  # those of them without data_per_host
    unnamed: Names = ()  # those of them that it runs only if it already has their data
    bootstrap_expect: int = 0


def target_of(data: Mapping[str, Any], *, is_chosen: bool) -> Target:
    """Return what the inventory's keys of a host say about it."""
    expected = str(data.get("cdh_bootstrap_expect"))
    index = applications_index(data) or ()
    return Target(
        datacenter=datacenter_of(data),
        is_server=data.get("cdh_role") == "server",
        is_chosen=is_chosen,
        is_protected=data.get(PROTECT) is not False,
        needs_leader=bool(must_be_ok(with_defaults(data))),
        applications=placed_on(data),
        order=order_of(data),
        with_data=tuple(each.name for each in index if each.data),
        needing_host=tuple(each.name for each in index if each.needs_host),
        unnamed=unnamed_data(data, with_defaults(data)[APPLICATIONS]),
        bootstrap_expect=int(expected) if expected.isdecimal() else 0,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageChange:
    """A package that a host gets; ``replaces`` is the installed one if that has another name."""

    name: str
    before: str
    after: str
    replaces: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class RemovedPackage:
    """A package that an installation removes; ``programs`` are those of a container engine or Consul that it owns."""

    name: str
    programs: Names = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ClosedPort:
    """A port or a range that a host will close to its other networks; ``published`` is empty for a random one."""

    application: str
    service: str
    protocol: str
    published: str
    target: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Observed:
    """The state of a host, and what a deploy would change there; each mapping is by application."""

    compared: Outcome
    applications: Names | None = None  # those that it is to run, if it or its package knows better than the inventory
    started: Names | None = None  # those that have containers; None: those that its check lists
    restarts: Names | None = None  # those that get new files or secrets; None if that is unknown
    data: Mapping[str, Names] = field(default_factory=dict)  # the volumes and paths that hold data
    variables: Mapping[str, Names] = field(default_factory=dict)  # the names of those that change
    secrets: Mapping[str, Names] = field(default_factory=dict)  # those of them that are secrets
    required: Mapping[str, Names] | None = None  # the variables that the installed package needs, if that is known
    history: History | None = None
    emptied: Mapping[str, Names] = field(default_factory=dict)  # the secrets that lose their value
    lacking: Names = ()  # a line for each application that would lack a variable
    packages: tuple[PackageChange, ...] = ()
    needs: Needs = field(default_factory=Needs)
    removes: tuple[RemovedPackage, ...] = ()
    closes: tuple[ClosedPort, ...] = ()
    unsimulated: Names = ()  # the packages of which it is unknown what their installation removes
    keeps_programs: bool = False  # Consul, dnsmasq and the registrar keep running
    keeps_settings: bool = False  # no host setting changes but the choice of applications
    keeps_consul: bool = False  # nothing that is known to change restarts Consul
    upgrades_unmanaged_server: bool = False  # its running server gets a new Consul before the host has our package
    sees_leader: bool = False
    is_outdated: bool = False  # an application still runs with former files or secrets
    drift: tuple[Drift, ...] = ()  # the applications that somebody has stopped or edited there
    agent: Mapping[str, Any] = field(default_factory=dict)  # the fact Itself
    is_unread: bool = False  # it has the package, but has not told what its applications have
    is_postponed: bool = False  # a server that is done, but for applications that start or stop in a later wave
    secret_values: Mapping[str, Secrets] = field(default_factory=dict)

    @property
    def is_known(self) -> bool:
        """Whether it is known what the host runs."""
        if self.compared.state is State.UNREACHABLE or self.is_unread:
            return False
        return self.compared.is_good or self.started is not None or bool(self.compared.applications_before)


@dataclass(frozen=True, kw_only=True)
class Fleet:
    """All hosts at one moment of a deploy. A host that --limit leaves out is observed only if the plan needs it."""

    targets: Mapping[str, Target]
    observed: Mapping[str, Observed]
    views: Mapping[str, View] = field(default_factory=dict)
    silent_servers: Names = ()  # those outside of --limit that do not answer
    in_catalog: Mapping[Application, Names] = field(default_factory=dict)  # nodes that run what no observed host runs
    is_rollback: bool = False  # an older package is what the user has asked for
    has_begun: bool = False
    passed_waves: int = 0  # the waves of clients in which a host has succeeded
    overtaken: Names = ()  # these go first, and the order of cdh.toml no longer holds, because it has led to a failure
    repeated: Names = ()  # the failed hosts whose second turn follows those of ``overtaken``

    def steps(self, host: str) -> Names:
        """Return the steps that would change a host."""
        return self.observed[host].compared.changed if host in self.changing else ()

    def agent(self, host: str) -> Mapping[str, Any]:
        """Return what a host's Consul agent has said of itself, such as its name and role; empty without an answer."""
        return self.observed[host].agent if host in self.observed else {}

    def running(self, host: str) -> set[str]:
        """Return the applications that have containers on a host."""
        seen = self.observed.get(host)
        if seen is None or not seen.is_known:
            return set()
        return set(seen.compared.applications_before if seen.started is None else seen.started)

    def failing(self, host: str) -> set[str]:
        """Return the applications that a host's check reports as unhealthy."""
        states = self.observed[host].compared.applications_before if host in self.observed else {}
        return {name for name, state in states.items() if state not in FINE}

    def serving(self, host: str) -> set[str]:
        """Return the applications that serve on a host."""
        return self.running(host) - self.failing(host)

    def wanted(self, host: str) -> set[str]:
        """Return the applications that a host is to run, whether or not this deploy changes it."""
        seen = self.observed.get(host)
        names = self.targets[host].applications if seen is None or seen.applications is None else seen.applications
        return self.running(host) if names is None else set(names)

    def starting(self, host: str) -> set[str]:
        """Return the applications that this deploy starts on a host."""
        return self.wanted(host) - self.running(host) if host in self.changing else set()

    def stopping(self, host: str) -> set[str]:
        """Return the applications that this deploy takes off a host."""
        return self.running(host) - self.wanted(host) if host in self.changing else set()

    def restarting(self, host: str, staying: Iterable[str] | None = None) -> set[str]:
        """Return the running applications whose containers this deploy may replace on a host.

        Only those count that stay there: the wanted ones, or ``staying`` if it is given.
        """
        if host not in self.changing:
            return set()
        names = self.running(host).intersection(self.wanted(host) if staying is None else staying)
        restarts = self.observed[host].restarts
        return names if restarts is None else names.intersection(restarts)

    def affected(self, host: str) -> set[str]:
        """Return the applications that start, restart or stop on a host."""
        return self.starting(host) | self.restarting(host) | self.stopping(host)

    def logs_in_early(self, host: str) -> bool:
        """Return whether a host logs in to its registries before the first wave, because it only now gets Docker."""
        return not {DOCKER, COMPOSE}.isdisjoint(self.observed[host].needs.programs)

    def is_quiet(self, host: str) -> bool:
        """Return whether a host changes, but nothing on it starts, restarts or stops."""
        return host in self.changing and self.observed[host].keeps_programs and not self.affected(host)

    def may_restart_consul(self, host: str) -> bool:
        """Return whether the turn of a host may restart its Consul."""
        if set(self.steps(host)) <= {WAIT}:
            return False
        seen = self.observed[host]
        return not (seen.keeps_consul or seen.keeps_programs or seen.is_postponed)

    @cached_property
    def changing(self) -> dict[str, Target]:
        """The hosts that the deploy still has to change, in the inventory's order."""
        compared = {name: seen.compared for name, seen in self.observed.items()}
        differing = {name for name, outcome in compared.items() if outcome.is_good and outcome.changed}
        return {name: target for name, target in self.targets.items() if target.is_chosen and name in differing}

    @cached_property
    def datacenters(self) -> dict[str, dict[str, Target]]:
        """The hosts of each datacenter, both in the inventory's order."""
        groups: dict[str, dict[str, Target]] = {}
        for name, target in self.targets.items():
            groups.setdefault(target.datacenter, {})[name] = target
        return groups

    def servers(self, datacenter: str) -> Names:
        """Return the servers of a datacenter that --limit does not leave out."""
        return tuple(name for name, each in self.datacenters[datacenter].items() if each.is_server and each.is_chosen)

    def all_servers(self, datacenter: str) -> Names:
        """Return the servers of a datacenter, also those that --limit leaves out."""
        return tuple(name for name, each in self.datacenters[datacenter].items() if each.is_server)

    def expected_servers(self, datacenter: str) -> int:
        """Return how many servers a datacenter has by the inventory."""
        servers = self.all_servers(datacenter)
        return max([len(servers), *(self.targets[name].bootstrap_expect for name in servers)])

    def members(self, datacenter: str) -> Names:
        """Return the servers that count for the quorum.

        These see a leader, or take part in the deploy and have not said whether they see one.
        """
        return tuple(
            name
            for name in self.all_servers(datacenter)
            if (self.views[name].leader if name in self.views else self.takes_part(name))
        )

    def takes_part(self, host: str) -> bool:
        """Return whether --limit includes a host, and the host has not failed."""
        return self.targets[host].is_chosen and self.observed[host].compared.is_good

    def is_unreachable(self, host: str) -> bool:
        """Return whether a host was asked, and has not answered."""
        seen = self.observed.get(host)
        return host in self.silent_servers or (seen is not None and seen.compared.state is State.UNREACHABLE)

    def down_servers(self) -> Names:
        """Return the servers that do not answer, or that see no leader although their cluster has been formed."""
        formed = {self.targets[name].datacenter for name, view in self.views.items() if view.peers}
        leaderless = (name for name, view in self.views.items() if not view.leader)
        outside = {name for name in leaderless if self.targets[name].datacenter in formed}
        servers = (name for name, target in self.targets.items() if target.is_server)
        return tuple(name for name in servers if name in outside or self.is_unreachable(name))

    def views_of(self, hosts: Iterable[str]) -> dict[str, View]:
        """Return the views of those hosts that have given one."""
        return {name: self.views[name] for name in hosts if name in self.views}

    @property
    def client_count(self) -> int:
        """The number of clients that --limit does not leave out."""
        return sum(target.is_chosen and not target.is_server for target in self.targets.values())

    def with_changed(self, host: str, interim: Names | None = None) -> Fleet:
        """Return the fleet as it will be after a host has been updated successfully.

        ``interim`` is for a server that needs a second turn, and has the applications that it runs until then.
        """
        seen = self.observed[host]
        names = tuple(sorted(self.wanted(host))) if interim is None else interim
        steps = () if interim is None else (CHOOSE,)
        states = dict.fromkeys(names, "ok")
        done = Observed(
            compared=Outcome(host=host, state=State.PLANNED, changed=steps, applications_before=states),
            applications=tuple(self.wanted(host)),
            restarts=(),
            data=seen.data,
            is_postponed=interim is not None,
        )
        return replace(self, observed={**self.observed, host: done}, views=self._views_with(host), has_begun=True)

    def with_failed(self, outcome: Outcome) -> Fleet:
        """Return the fleet with a host marked as failed, so that no later wave has it."""
        seen = self.observed[outcome.host]
        compared = replace(outcome, applications_before=seen.compared.applications_before)
        return replace(self, observed={**self.observed, outcome.host: replace(seen, compared=compared)})

    def _views_with(self, host: str) -> Mapping[str, View]:
        """Return the servers' views after a host's successful turn, which makes a new server a member."""
        view = self.views.get(host)
        if not self.targets[host].is_server or (view and view.leader):
            return self.views
        return {**self.views, host: View(leader="any", is_leader=False, peers=1, voters=1, healthy=None)}


def is_known(fleet: Fleet, host: str) -> bool:
    """Return whether it is known what a host runs."""
    return host in fleet.observed and fleet.observed[host].is_known
