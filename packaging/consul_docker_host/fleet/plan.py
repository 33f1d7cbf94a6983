"""Make the plan of a deploy: what changes on each host, in which wave, and at what risk. No host is asked here."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from consul_docker_host.fleet.hosts import Fleet, Names, PackageChange
from consul_docker_host.fleet.outcome import State, bad_names
from consul_docker_host.fleet.quorum import leaderless_servers
from consul_docker_host.fleet.risks import Risk, Verdict, data_on, listed, risks_of
from consul_docker_host.fleet.schedule import REPAIRS, Wave, after, removal_waves, waves_of
from pyinfra_deploy.host import INSTALL

# The name for --allow with which clients are changed although their cluster has no leader.
NO_LEADER = "no-leader"
BRING_BACK = (
    "bring the servers back, and repeat the deploy; for an urgent change of clients, name them with --limit, and if the"
    f" cluster has no leader, add --allow {NO_LEADER}"
)


class Action(StrEnum):
    """What happens to an application on a host."""

    STARTS = "starts"
    RESTARTS = "restarts"
    MAY_RESTART = "may restart"
    STOPS = "stops"


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplicationChange:
    """The change of an application on a host; ``variables`` are names, and ``data`` is what it has stored there."""

    name: str
    action: Action
    variables: Names = ()
    data: Names = ()
    starts_empty: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class HostChange:
    """What one turn changes on a host; on a quiet one, nothing restarts."""

    host: str
    steps: Names
    differences: Names
    packages: tuple[PackageChange, ...]
    applications: tuple[ApplicationChange, ...]
    is_quiet: bool


class Refusal(NamedTuple):
    """Why a deploy cannot begin, whichever risks are allowed."""

    reason: str
    remedy: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """A deploy before its first change."""

    waves: tuple[Wave, ...] = ()
    changes: tuple[tuple[HostChange, ...], ...] = ()  # of each wave
    risks: Mapping[Risk, Verdict] = field(default_factory=dict)
    unknown: Names = ()
    refusal: Refusal | None = None

    def with_verdict(self, verdict: Verdict) -> list[Risk]:
        """Return the risks that have this verdict."""
        return [risk for risk, each in self.risks.items() if each is verdict]


def make_plan(fleet: Fleet, sizes: Sequence[str], allowed: Collection[str] = ()) -> Plan:
    """Return the plan of a deploy with these sizes of waves, and these names of --allow."""
    waves = tuple(waves_of(fleet, sizes))
    return Plan(
        waves=waves,
        changes=tuple(changes_of(fleet, waves)),
        risks={risk: risk.verdict(fleet, allowed) for risk in risks_of(fleet, waves)},
        unknown=tuple(unknown_things(fleet)),
        refusal=next(refusals(fleet), None),
    )


def removal_plan(fleet: Fleet, sizes: Sequence[str]) -> Plan:
    """Return the plan of a removal, which the user has asked for by its name, and so has no risks."""
    waves = tuple(removal_waves(fleet, sizes))
    return Plan(waves=waves, changes=tuple(changes_of(fleet, waves)))


def changes_of(fleet: Fleet, waves: Sequence[Wave]) -> Iterator[tuple[HostChange, ...]]:
    """Yield the changes of each wave."""
    for wave in waves:
        yield tuple(change_of(fleet, host, wave.interim.get(host, fleet.wanted(host))) for host in wave.hosts)
        fleet = after(fleet, wave)


def change_of(fleet: Fleet, host: str, staying: Collection[str]) -> HostChange:
    """Return the change of a host that runs these applications afterwards."""
    seen = fleet.observed[host]
    target = fleet.targets[host]
    restart = Action.MAY_RESTART if seen.restarts is None else Action.RESTARTS
    actions = dict.fromkeys(sorted(fleet.running(host).difference(staying)), Action.STOPS)
    actions |= dict.fromkeys(sorted(fleet.restarting(host, staying)), restart)
    actions |= dict.fromkeys(sorted(set(staying) - fleet.running(host)), Action.STARTS)
    applications = (
        ApplicationChange(
            name=name,
            action=action,
            variables=seen.variables.get(name, ()) if action is restart else (),
            data=data_on(fleet, host, name),
            starts_empty=action is Action.STARTS and name in target.with_data and not data_on(fleet, host, name),
        )
        for name, action in actions.items()
    )
    return HostChange(
        host=host,
        steps=fleet.steps(host),
        differences=seen.compared.differences,
        packages=seen.packages,
        applications=tuple(applications),
        is_quiet=fleet.is_quiet(host),
    )


def unknown_things(fleet: Fleet) -> Iterator[str]:
    """Yield what the risks may depend on, and could not be found out."""
    for hosts in fleet.datacenters.values():
        silent = [host for host in hosts if host in fleet.observed and not fleet.observed[host].is_known]
        if silent and any(map(fleet.affected, hosts)):
            yield f"which applications and data are on {listed(silent)}, because there was no answer"
    unread = [host for host in fleet.changing if INSTALL in fleet.steps(host) and fleet.observed[host].restarts is None]
    if hosts_with_applications := [host for host in unread if fleet.running(host) or fleet.wanted(host)]:
        yield (
            f"which applications the new package changes on {listed(hosts_with_applications)}, and which variables and"
            " images they need, because the deploy cannot look into a package in a repository"
        )


def refusals(fleet: Fleet) -> Iterator[Refusal]:
    """Yield the reasons why no host may be changed."""
    chosen = {name: fleet.observed[name] for name, target in fleet.targets.items() if target.is_chosen}
    if lacking := [f"{name}: {line}" for name, seen in chosen.items() for line in seen.lacking]:
        yield Refusal(
            "stopped before the first host: " + "\n".join(lacking), "add the variables, and repeat the deploy"
        )
    ill = [seen.compared for name, seen in chosen.items() if fleet.targets[name].is_server]
    if states := bad_names(ill):
        is_down = any(each.state is State.UNREACHABLE for each in ill)
        remedy = f"correct the login or {BRING_BACK}" if is_down else "correct the cause, and repeat the deploy"
        yield Refusal(f"stopped before the first host: {states}", remedy)
    for datacenter in fleet.datacenters:
        servers = fleet.servers(datacenter)
        if lost := leaderless_servers(fleet.views_of(servers)):
            reason = "the cluster has lost its leader; bring back enough servers for it to elect one"
            yield Refusal(f"stopped before the servers: {', '.join(lost)}: {reason}", BRING_BACK)
        elif not servers and has_no_leader(fleet, datacenter):
            reason = "the cluster has no leader, so no host could become healthy"
            yield Refusal(f"stopped before the first host: {reason}", BRING_BACK)


def has_no_leader(fleet: Fleet, datacenter: str) -> bool:
    """Return whether clients that are to change need a leader, and nothing that the deploy does would give them one."""
    hosts = fleet.datacenters[datacenter]
    views = fleet.views_of(hosts).values()
    if any(view.leader for view in views) or any(
        fleet.observed[name].sees_leader for name in hosts if name in fleet.observed
    ):
        return False
    needy = [name for name in hosts if name in fleet.changing and hosts[name].needs_leader]
    # Without an answer of a server, a new host or a new setting may be what finds the cluster.
    members = [name for name in needy if fleet.observed[name].compared.before and REPAIRS.issuperset(fleet.steps(name))]
    return bool(needy if views else members)
