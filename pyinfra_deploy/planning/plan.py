"""Make the plan of a deploy: what changes on each host, in which wave, and at what risk. No host is asked here."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import NamedTuple

from pyinfra_deploy.inventory.additions import Addition
from pyinfra_deploy.outcome import State, bad_names
from pyinfra_deploy.planning.drift import stopped_risks
from pyinfra_deploy.planning.fleet_warnings import FleetWarning
from pyinfra_deploy.planning.hosts import ClosedPort, Fleet, Names, PackageChange, RemovedPackage
from pyinfra_deploy.planning.quorum import FEWEST, leaderless_servers, quorum_of, why_none_to_spare
from pyinfra_deploy.planning.risks import Risk, Verdict, data_on, grouped, listed, risks_of
from pyinfra_deploy.planning.schedule import Wave, after, gets_only_release, removal_waves, waves_of
from pyinfra_deploy.steps.names import INSTALL, INSTALL_CONSUL, PIN_CONSUL

# The name for --allow with which clients are changed although their cluster has no leader.
NO_LEADER = "no-leader"
BRING_BACK = "bring the servers back, and repeat the deploy; a server that is gone for good must be replaced"
_COMPLETE_CLUSTER = (
    "start or replace the missing servers, and repeat the deploy; consul-docker-host check on a server says how to"
    " remove one that is gone for good, which the inventory must then no longer count"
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
    additions: tuple[Addition, ...] = ()
    removes: tuple[RemovedPackage, ...] = ()
    closes: tuple[ClosedPort, ...] = ()


class Refusal(NamedTuple):
    """Why a deploy cannot begin, whichever risks are allowed."""

    reason: str
    remedy: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Fallback:
    """The hosts that a deploy can change while servers are down, and the risks that it would need --allow for."""

    hosts: Names
    risks: tuple[Risk, ...]
    is_leaderless: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """A deploy before its first change."""

    waves: tuple[Wave, ...] = ()
    changes: tuple[tuple[HostChange, ...], ...] = ()  # of each wave
    risks: Mapping[Risk, Verdict] = field(default_factory=dict)
    unknown: Names = ()
    refusal: Refusal | None = None
    inventory: Names = ()  # all hosts, also those that --limit leaves out
    left_out: Names = ()
    down_servers: Names = ()
    fallback: Fallback | None = None
    warnings: tuple[FleetWarning, ...] = ()

    def with_verdict(self, verdict: Verdict) -> list[Risk]:
        """Return the risks that have this verdict."""
        return [risk for risk, each in self.risks.items() if each is verdict]


def make_plan(fleet: Fleet, sizes: Sequence[str], allowed: Collection[str] = ()) -> Plan:
    """Return the plan of a deploy with these sizes of waves, and these names of --allow."""
    waves = tuple(waves_of(fleet, sizes))
    refusal = next(refusals(fleet), None)
    return Plan(
        waves=waves,
        changes=tuple(changes_of(fleet, waves)),
        risks={risk: risk.verdict(fleet, allowed) for risk in (*stopped_risks(fleet), *risks_of(fleet, waves))},
        unknown=tuple(unknown_things(fleet)),
        refusal=refusal,
        left_out=tuple(name for name, target in fleet.targets.items() if not target.is_chosen),
        inventory=tuple(fleet.targets),
        down_servers=fleet.down_servers(),
        fallback=fallback_of(fleet, sizes, allowed) if refusal else None,
    )


def fallback_of(fleet: Fleet, sizes: Sequence[str], allowed: Collection[str]) -> Fallback | None:
    """Return the hosts to offer for --limit after servers have stopped a deploy; None if no part of it could run."""
    down = fleet.down_servers()
    chosen = [name for name, target in fleet.targets.items() if target.is_chosen]
    up = [name for name in chosen if name not in down and not fleet.is_unreachable(name)]
    if not all(map(fleet.takes_part, up)):
        return None
    # A client must not get a newer Consul than its servers have.
    same = [
        name for name in up if not any(each.before and each.name == "consul" for each in fleet.observed[name].packages)
    ]
    clients = [name for name in same if not fleet.targets[name].is_server]
    harmless = [name for name in same if name in clients or not fleet.may_restart_consul(name)]
    for hosts, is_leaderless in ((up, False), (harmless, False), (clients, False), (clients, True)):
        part = _limited(fleet, hosts, is_leaderless=is_leaderless)
        may_succeed = all(_may_succeed(part, name, is_leaderless=is_leaderless) for name in part.changing)
        if part.changing and may_succeed and not any(refusals(part)):
            risks = (*stopped_risks(part), *risks_of(part, tuple(waves_of(part, sizes))))
            refused = tuple(risk for risk in risks if risk.verdict(part, allowed) is Verdict.REFUSED)
            return Fallback(hosts=tuple(hosts), risks=refused, is_leaderless=is_leaderless)
    return None


def _may_succeed(fleet: Fleet, host: str, *, is_leaderless: bool) -> bool:
    """Return whether a host can be healthy after its update.

    Without a leader, that is so only if it has the package already, and gets nothing but a new release.
    """
    if is_leaderless:
        return bool(fleet.observed[host].compared.before) and gets_only_release(fleet, host)
    target = fleet.targets[host]
    return not target.needs_leader or _is_leader_seen(fleet, target.datacenter)


def _is_leader_seen(fleet: Fleet, datacenter: str) -> bool:
    hosts = fleet.datacenters[datacenter]
    by_check = any(fleet.observed[name].sees_leader for name in hosts if name in fleet.observed)
    return by_check or any(view.leader for view in fleet.views_of(hosts).values())


def _limited(fleet: Fleet, hosts: Collection[str], *, is_leaderless: bool) -> Fleet:
    """Return the fleet of a deploy with these hosts as its --limit."""
    targets = {
        name: replace(target, is_chosen=name in hosts, needs_leader=target.needs_leader and not is_leaderless)
        for name, target in fleet.targets.items()
    }
    return replace(fleet, targets=targets)


def removal_plan(fleet: Fleet, sizes: Sequence[str]) -> Plan:
    """Return the waves of a removal, and their changes."""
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
        removes=seen.removes,
        closes=tuple(each for each in seen.closes if each.application in staying),
        applications=tuple(applications),
        is_quiet=fleet.is_quiet(host),
        additions=seen.needs.additions,
    )


def unknown_things(fleet: Fleet) -> Iterator[str]:
    """Yield what the risks may depend on, and could not be found out."""
    for hosts in fleet.datacenters.values():
        silent = [host for host in hosts if host in fleet.observed and not fleet.observed[host].is_known]
        if silent and any(map(fleet.affected, hosts)):
            yield f"which applications and data are on {listed(silent)}, because there was no answer"
    for targets, names in grouped((fleet.observed[host].unsimulated, host) for host in fleet.changing):
        if targets:
            yield (
                f"which packages the installation of {', '.join(targets)} removes on {listed(names)}, because the"
                " package manager cannot resolve it with the repositories that it has now"
            )
    unread = [host for host in fleet.changing if INSTALL in fleet.steps(host) and fleet.observed[host].restarts is None]
    if hosts_with_applications := [host for host in unread if fleet.running(host) or fleet.wanted(host)]:
        package = "former" if fleet.is_rollback else "new"
        cause = (
            "the hosts have no record of what one of the two packages contains"
            if fleet.is_rollback
            else "the deploy cannot look into a package in a repository"
        )
        yield (
            f"which applications the {package} package changes on {listed(hosts_with_applications)}, and which"
            f" variables and images they need, because {cause}"
        )


def refusals(fleet: Fleet) -> Iterator[Refusal]:
    """Yield the reasons why no host may be changed."""
    chosen = {name: fleet.observed[name] for name, target in fleet.targets.items() if target.is_chosen}
    if lacking := [f"{name}: {line}" for name, seen in chosen.items() for line in seen.lacking]:
        yield Refusal(
            "stopped before the first host: " + "\n".join(lacking), "add the variables, and repeat the deploy"
        )
    if unfit := [name for name, seen in chosen.items() if seen.needs.obstacles]:
        yield set_up_refusal(unfit)
    ill = [seen.compared for name, seen in chosen.items() if fleet.targets[name].is_server]
    if states := bad_names(ill):
        is_down = any(each.state is State.UNREACHABLE for each in ill)
        remedy = f"correct the login or {BRING_BACK}" if is_down else "correct the cause, and repeat the deploy"
        yield Refusal(f"stopped before the first host: {states}", remedy)
    for datacenter in fleet.datacenters:
        servers = fleet.servers(datacenter)
        leaderless = leaderless_servers(fleet.views_of(fleet.all_servers(datacenter)))
        if lost := [name for name in leaderless if name in servers]:
            reason = "the cluster has lost its leader; bring back enough servers for it to elect one"
            yield Refusal(f"stopped before the servers: {', '.join(lost)}: {reason}", BRING_BACK)
        elif not servers and has_no_leader(fleet, datacenter):
            reason = "the cluster has no leader, so no host could become healthy"
            yield Refusal(f"stopped before the first host: {reason}", BRING_BACK)
        elif refusal := _unmanaged_refusal(fleet, datacenter) or restart_refusal(fleet, datacenter):
            yield refusal


def set_up_refusal(hosts: Sequence[str]) -> Refusal:
    """Return the refusal for hosts that cannot get a program or an extra package; their results say why."""
    return Refusal(
        f"stopped before the first wave: a program or package cannot be installed on {listed(list(hosts))}",
        "correct the cause, and repeat the deploy; or name the other hosts with --limit",
    )


def _unmanaged_refusal(fleet: Fleet, datacenter: str) -> Refusal | None:
    """Return the refusal to upgrade Consul on a running server that lacks our package, which checks the quorum."""
    unmanaged = [name for name in fleet.servers(datacenter) if fleet.observed[name].upgrades_unmanaged_server]
    if not unmanaged or fleet.expected_servers(datacenter) < FEWEST:
        return None
    return Refusal(
        f"stopped before the first host: a new Consul would restart the running server on {listed(unmanaged)},"
        " where the deploy cannot check the quorum until the package is installed",
        'deploy once with cdh_consul = "none" in the inventory, and upgrade Consul with the next deploy',
    )


def restart_refusal(fleet: Fleet, datacenter: str) -> Refusal | None:
    """Return the refusal if restarting the servers would cost the quorum; None if it would not, or none restarts."""
    members = fleet.members(datacenter)
    views = fleet.views_of(members)
    restarting = [name for name in members if fleet.may_restart_consul(name)]
    if not restarting or not views:
        return None
    expected = fleet.expected_servers(datacenter)
    # These have their turns first, and the quorum is checked again after them.
    if returning := [name for name in fleet.servers(datacenter) if name in fleet.changing and name not in members]:
        reason = why_none_to_spare(list(views.values()), expected, len(returning))
    else:
        reason = quorum_of(list(views.values()), len(members), expected)
    first = min(restarting, key=lambda name: name in views and views[name].is_leader)
    return Refusal(f"stopped before server {first}: {reason}", _COMPLETE_CLUSTER) if reason else None


def has_no_leader(fleet: Fleet, datacenter: str) -> bool:
    """Return whether clients that are to change need a leader, and nothing that the deploy does would give them one."""
    hosts = fleet.datacenters[datacenter]
    views = fleet.views_of(hosts).values()
    if _is_leader_seen(fleet, datacenter):
        return False
    needy = [name for name in hosts if name in fleet.changing and hosts[name].needs_leader]
    # Without an answer of a server, a new host or a new setting may be what finds the cluster.
    servers = fleet.all_servers(datacenter)
    # Another Consul may repair a client's agent, but brings no server back.
    futile = (INSTALL_CONSUL, PIN_CONSUL) if servers and all(map(fleet.is_unreachable, servers)) else ()
    installed = (name for name in needy if fleet.observed[name].compared.before)
    members = [name for name in installed if gets_only_release(fleet, name, besides=futile)]
    return bool(needy if views else members)
