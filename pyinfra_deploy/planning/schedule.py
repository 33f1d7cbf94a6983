"""Decide which hosts are changed together, and in which order. No host is asked here.

The next wave follows from the fleet alone. So the waves of a plan are those that follow while every host succeeds, and
a deploy that loses a host, or finds another leader, asks for the remaining waves again.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum

from pyinfra_deploy.planning.hosts import Fleet, Names
from pyinfra_deploy.planning.instances import Harm, Instances
from pyinfra_deploy.planning.waves import LARGEST, servers_in_order, wave_size
from pyinfra_deploy.steps.names import APPLY, CHOOSE, COMPOSE, INIT, INSTALL, LOG_IN, RENEW_KEY, SET, WAIT, WRITE

# The steps that a client can take before its servers, unlike a change of Consul or of the cluster's secrets.
REPAIRS = frozenset((CHOOSE, WRITE, LOG_IN, INSTALL, COMPOSE, APPLY, WAIT, RENEW_KEY))
QUIET = "on which nothing restarts"


class Kind(StrEnum):
    """The kind of a wave: a client with a failing application, servers, clients, or hosts where nothing restarts."""

    REPAIR = "repair"
    SERVERS = "servers"
    CLIENTS = "clients"
    QUIET = "quiet"


@dataclass(frozen=True, slots=True, kw_only=True)
class Wave:
    """Hosts that are changed at the same time; ``name`` is what a message calls the wave, and ``title`` says more."""

    kind: Kind
    name: str
    title: str
    hosts: Names
    interim: Mapping[str, Names] = field(default_factory=dict)  # by server, its applications until a second turn
    quorums_before: tuple[Names, ...] = ()  # each group of servers must bear the restart of one first
    leaders_before: tuple[Names, ...] = ()  # each group of servers must have a leader first
    quorum_after: Names = ()


def waves_of(fleet: Fleet, sizes: Sequence[str]) -> Iterator[Wave]:
    """Yield the waves of a deploy in which every host succeeds."""
    while wave := next_wave(fleet, sizes):
        yield wave
        fleet = after(fleet, wave)


def after(fleet: Fleet, wave: Wave, succeeded: Sequence[str] | None = None) -> Fleet:
    """Return the fleet after a wave in which these hosts, or else all, have succeeded."""
    hosts = wave.hosts if succeeded is None else succeeded
    for host in hosts:
        fleet = fleet.with_changed(host, wave.interim.get(host))
    # A first host that could not be reached proves nothing, so the next wave is as small as this one.
    return replace(fleet, passed_waves=fleet.passed_waves + (wave.kind is Kind.CLIENTS and bool(hosts)))


def next_wave(fleet: Fleet, sizes: Sequence[str]) -> Wave | None:
    """Return the wave that is due; None if no host has to change."""
    turns = [name for name in fleet.changing if not fleet.is_quiet(name)]
    servers = [name for name in turns if fleet.targets[name].is_server and not fleet.observed[name].is_postponed]
    postponed = [name for name in turns if fleet.observed[name].is_postponed]
    clients = [name for name in turns if not fleet.targets[name].is_server]
    wave = (
        clients_wave(fleet, sizes, [name for name in fleet.overtaken if name in (*postponed, *clients)])
        or clients_wave(fleet, sizes, [name for name in fleet.repeated if name in (*postponed, *clients)])
        or repair_wave(fleet, servers, clients)
        or clients_wave(fleet, sizes, awaited_clients(fleet, servers, clients))
        or servers_wave(fleet, servers, turns)
        or clients_wave(fleet, sizes, [*postponed, *clients])
    )
    is_last = wave is None or (wave.kind is Kind.CLIENTS and len(wave.hosts) == len(turns))
    if is_last:
        wave = with_quiet_hosts(fleet, wave)
    return wave and with_quorums_of_quiet_servers(fleet, wave, servers)


def gets_only_release(fleet: Fleet, host: str, besides: Names = ()) -> bool:
    """Return whether nothing changes on a host but the package, its applications, their secrets, and these steps."""
    # In a comparison, another choice of applications also shows in the step that writes all settings.
    harmless = REPAIRS | {SET} if fleet.observed[host].keeps_settings else REPAIRS
    return harmless.union(besides).issuperset(fleet.steps(host))


def repair_wave(fleet: Fleet, servers: Sequence[str], clients: Sequence[str]) -> Wave | None:
    """Return a wave for a client whose application fails, if a server may have the last working instance.

    The client goes before the servers, so that a bad release does not replace that instance.
    """
    for name in filter(fleet.failing, clients):
        if gets_only_release(fleet, name) and Instances(fleet).relies_on(name, servers):
            title = f"client {name}, whose application fails"
            return Wave(kind=Kind.REPAIR, name=f"client {name}", title=title, hosts=(name,))
    return None


def awaited_clients(fleet: Fleet, servers: Sequence[str], clients: Sequence[str]) -> list[str]:
    """Return the clients to update before the servers, because a server's application needs one of theirs.

    There are none if more than the release changes on a server, because then the servers must go first.
    """
    if not all(gets_only_release(fleet, name) for name in servers):
        return []
    updated = [name for name in servers if not fleet.starting(name)]
    instances = Instances(fleet)
    awaited = [name for name in clients if any(instances.waits_for(each, name) for each in updated)]
    return [name for name in awaited if instances.harm(name) is Harm.NONE]


def servers_wave(fleet: Fleet, waiting: Sequence[str], turns: Sequence[str]) -> Wave | None:
    """Return the next turn of servers, one datacenter after the other.

    In a running cluster servers follow one at a time, the leader last; those outside the quorum come first. Without a
    cluster all form it together, because one could not elect a leader, unless one starts it with `init`.
    """
    if not waiting:
        return None
    datacenter = fleet.targets[waiting[0]].datacenter
    servers = fleet.servers(datacenter)
    left = [name for name in servers if name in waiting]
    has_leader = any(view.leader for view in fleet.views_of(fleet.all_servers(datacenter)).values())
    has_peers = any(view.peers for view in fleet.views_of(servers).values())
    if first := next((name for name in left if INIT in fleet.steps(name)), ""):
        wave = single_server(first, f"server {first}, to start the cluster")
    elif not has_leader and not has_peers:
        wave = Wave(kind=Kind.SERVERS, name="the servers", title="servers, to form a cluster", hosts=tuple(left))
    else:
        wave = _turn_in_cluster(fleet, datacenter, left)
    interim = {name: interim_applications(fleet, name, turns) for name in wave.hosts}
    return replace(wave, interim={name: each for name, each in interim.items() if set(each) != fleet.wanted(name)})


def _turn_in_cluster(fleet: Fleet, datacenter: str, left: Sequence[str]) -> Wave:
    """Return the wave for the next one of these servers, with the checks of leader and quorum around it."""
    members = fleet.members(datacenter)
    # A server that answers but sees no leader has no vote to lose: it is new, or the last deploy stopped at it.
    outside = [name for name in left if name not in members]
    leader = next((name for name, view in fleet.views_of(members).items() if view.is_leader), "")
    name = Instances(fleet).ready(outside or servers_in_order(left, leader))[0]
    wave = single_server(name, f"server {name}")
    if not outside and not fleet.may_restart_consul(name):
        return replace(wave, leaders_before=(members,))
    return replace(
        wave,
        quorums_before=() if outside else (members,),
        quorum_after=fleet.servers(datacenter) if len(left) == 1 else (),
    )


def single_server(name: str, title: str) -> Wave:
    """Return the turn of one server."""
    return Wave(kind=Kind.SERVERS, name=f"server {name}", title=title, hosts=(name,))


def interim_applications(fleet: Fleet, server: str, turns: Sequence[str]) -> Names:
    """Return the applications that a server runs from its first turn until its second one, after the clients.

    A new application does not start yet if it needs one that another host is still to get. An application that leaves
    the server stays until it serves on another host.
    """
    instances = Instances(fleet)
    is_waiting = fleet.starting(server) and instances.awaited(server, turns)
    names = fleet.wanted(server) & fleet.running(server) if is_waiting else fleet.wanted(server)
    shipped = fleet.targets[server].order
    leaving = (name for name in fleet.stopping(server) if name in shipped or not shipped)
    return tuple(sorted({*names, *(name for name in leaving if instances.harm_of_stop(server, name))}))


def clients_wave(fleet: Fleet, sizes: Sequence[str], left: Sequence[str]) -> Wave | None:
    """Return the next wave of these hosts, which leaves each application a serving instance if any order does."""
    if not left:
        return None
    instances = Instances(fleet)
    clients = fleet.client_count
    size = wave_size(sizes, fleet.passed_waves, max(clients, len(left)))
    done = {name: seen.compared for name, seen in fleet.observed.items() if is_current(fleet, name)}
    hosts = instances.next_wave(left, size, done, admits=lambda host, wave: not instances.harm(host, wave))
    # Otherwise each host waits for another one, as when two applications change places.
    hosts = hosts or [min(instances.in_order(left), key=lambda host: urgency(fleet, instances, host))]
    name = f"wave {fleet.passed_waves + 1}"
    has_server = any(fleet.targets[host].is_server for host in hosts)
    counted = count_of(len(hosts), "host") if has_server else f"{len(hosts)} of {count_of(clients, 'client')}"
    return Wave(kind=Kind.CLIENTS, name=name, title=f"{name}, {counted}", hosts=tuple(hosts))


def is_current(fleet: Fleet, host: str) -> bool:
    """Return whether a host of this deploy is healthy, and runs its applications as it should."""
    is_good = fleet.targets[host].is_chosen and fleet.observed[host].compared.is_good
    return is_good and (host not in fleet.changing or fleet.is_quiet(host))


def urgency(fleet: Fleet, instances: Instances, host: str) -> tuple[Harm, bool]:
    """Return the sort key for hosts that all wait for each other.

    The host whose update does the least harm is first. Among equals, one that still has to bring an application up is
    first.
    """
    return instances.harm(host), not fleet.wanted(host) - fleet.serving(host)


def with_quiet_hosts(fleet: Fleet, last: Wave | None) -> Wave | None:
    """Return the last wave with the hosts added on which nothing restarts; without one, a wave of only those."""
    quiet = [name for name in fleet.changing if fleet.is_quiet(name)][: LARGEST - len(last.hosts if last else ())]
    counted = f"{count_of(len(quiet), 'host')} {QUIET}"
    if not quiet:
        return last
    if last is None:
        return Wave(kind=Kind.QUIET, name=f"the hosts {QUIET}", title=counted, hosts=tuple(quiet))
    return replace(last, title=f"{last.title}, and {counted}", hosts=(*last.hosts, *quiet))


def with_quorums_of_quiet_servers(fleet: Fleet, wave: Wave, waiting: Sequence[str]) -> Wave:
    """Return a wave that, if it is the first, also requires a leader of the servers on which nothing restarts.

    Such servers change only in the last wave, so a missing leader would otherwise show only then.
    """
    changing = dict.fromkeys(target.datacenter for target in fleet.changing.values() if target.is_server)
    quiet = [each for each in changing if not any(fleet.targets[name].datacenter == each for name in waiting)]
    if fleet.has_begun or not quiet:
        return wave
    return replace(wave, leaders_before=(*wave.leaders_before, *map(fleet.servers, quiet)))


def removal_waves(fleet: Fleet, sizes: Sequence[str]) -> Iterator[Wave]:
    """Yield the waves of a removal. Clients go first, so that the remaining ones always find their servers."""
    left = [name for name, target in fleet.changing.items() if not target.is_server]
    clients = fleet.client_count
    number = fleet.passed_waves
    while left:
        size = wave_size(sizes, number, clients)
        hosts = tuple(left[:size])
        del left[:size]
        number += 1
        title = f"wave {number}, {len(hosts)} of {count_of(clients, 'client')}"
        yield Wave(kind=Kind.CLIENTS, name=f"wave {number}", title=title, hosts=hosts)
    if servers := tuple(name for name, target in fleet.changing.items() if target.is_server):
        yield Wave(kind=Kind.SERVERS, name="the servers", title="servers", hosts=servers)


def count_of(number: int, noun: str) -> str:
    """Return a number with its noun."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"
