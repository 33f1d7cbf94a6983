"""Remember which hosts have each application's data, also when they are gone. No host is asked here."""

from collections.abc import Collection, Iterator, Mapping

from pyinfra_deploy.planning.hosts import Fleet, is_known
from pyinfra_deploy.planning.placement import Application
from pyinfra_deploy.record.revision import Holding

# So many former copies of an application's data are remembered.
_OUTDATED = 20
# By host, the applications that it runs.
Running = Mapping[str, Collection[str]]


def recalled(fleet: Fleet) -> dict[Application, Holding]:
    """Return where each application's data is by the record; of the hosts' copies of an entry, the newest counts."""
    entries = (each for seen in fleet.observed.values() if seen.history for each in seen.history.record.data)
    return {(each.datacenter, each.application): each for each in sorted(entries, key=lambda each: each.number)}


def id_of(fleet: Fleet, host: str) -> str:
    """Return the ID of a host's data; empty if it has none, or does not answer."""
    seen = fleet.observed.get(host)
    return seen.history.data_id if seen and seen.history and seen.is_known else ""


def data_applications(fleet: Fleet, host: str) -> set[str]:
    """Return the applications that have data on a host, or are about to; a new volume may still be empty."""
    target = fleet.targets[host]
    active = fleet.running(host) | fleet.starting(host)
    seen = fleet.observed[host]
    shipped = {*target.order, *(seen.required or ())}
    return active.intersection(target.with_data) | active.union(shipped).intersection(seen.data)


def holdings(
    known: Mapping[Application, Holding], fleet: Fleet, running: Running, ids: Mapping[str, str]
) -> dict[Application, Holding]:
    """Return the ``known`` entries, updated with where the applications run.

    ``running`` has the applications of each host that answers, and ``ids`` has the ID of each host's data.
    """
    found = {(fleet.targets[host].datacenter, name) for host in running for name in data_applications(fleet, host)}
    entries = {}
    for datacenter, name in sorted({*known, *found}):
        former = known.get((datacenter, name)) or Holding(datacenter=datacenter, application=name)
        own_ids = {host: ids[host] for host in running if ids[host] and fleet.targets[host].datacenter == datacenter}
        entry = _updated(former, fleet, [host for host in own_ids if name in running[host]], own_ids)
        entries[datacenter, name] = entry if entry == former else entry.model_copy(update={"number": former.number + 1})
    return entries


def _updated(former: Holding, fleet: Fleet, running: list[str], ids: Mapping[str, str]) -> Holding:
    name = former.application
    having = [host for host in ids if name in fleet.observed[host].data]
    # An application also runs on the host that it is leaving, and on one that was given up for dead and has booted.
    chosen = [host for host in running if _is_chosen_for(fleet, host, name)]
    chosen = [host for host in chosen if not _stays_replaced(former, fleet, host)] or chosen
    current = chosen or [host for host in running if ids[host] not in former.outdated]
    if not current and not former.holders:
        current = [host for host in ids if name in fleet.starting(host)] or having
    holders = former.holders
    if current:
        holders = dict(_still_wanted(former, fleet, {ids[host] for host in current}))
        holders |= {host: ids[host] for host in current}
    copies = (ids[host] for host in having if current or _may_be_older(former, host))
    outdated = dict.fromkeys((*former.outdated, *former.holders.values(), *copies))
    emptied = {ids[host] for host in ids if host not in having and name in fleet.targets[host].order}
    has_stopped = not current and (former.unseen is not None or set(holders.values()) <= set(ids.values()))
    # A blank host that --limit leaves out gets no ID, by which its copy could be remembered.
    unnamed = {host for host, seen in fleet.observed.items() if name in seen.data and host not in ids}
    silent = (host for host in fleet.targets if not is_known(fleet, host) or host in unnamed)
    copied = tuple(each for each in outdated if each not in {*holders.values(), *emptied})[-_OUTDATED:]
    replaced = dict.fromkeys(_find_replaced(former, holders, ids), former.number + 1) | former.replaced
    update = {
        "holders": holders,
        "outdated": copied,
        "replaced": {ident: number for ident, number in replaced.items() if ident in copied},
        "unseen": tuple(host for host in silent if _may_be_older(former, host)) if has_stopped else None,
        "is_filled": any(host in having for host in current) if current else former.is_filled,
    }
    return former.model_copy(update=update)


def _find_replaced(former: Holding, holders: Mapping[str, str], ids: Mapping[str, str]) -> list[str]:
    """Return the IDs of the hosts in whose place a new holder runs, and that must leave DNS by themselves.

    One of several holders that answers keeps its name until its wave, so that enough instances serve.
    """
    before, now = former.holders.values(), set(holders.values())
    if now.issubset(before):
        return []
    if now.isdisjoint(before):
        return [*before, *former.outdated]
    return [each for each in before if each not in {*now, *ids.values()}]


def _stays_replaced(holding: Holding, fleet: Fleet, host: str) -> bool:
    """Return whether a host has returned with outdated data, which nobody has accepted there."""
    name = holding.application
    return id_of(fleet, host) in holding.replaced and name in fleet.running(host) & fleet.failing(host)


def _is_chosen_for(fleet: Fleet, host: str, name: str) -> bool:
    """Return whether the inventory or this deploy puts an application on a host, and it does not merely run there."""
    if fleet.is_rollback:
        return name in fleet.starting(host).union(fleet.targets[host].applications or ())
    return name in fleet.wanted(host)


def _may_be_older(holding: Holding, host: str) -> bool:
    """Return whether a copy that is first seen on a host may be older than the application's last stop.

    If a deploy has seen the host without a copy after that stop, the copy is the moved data instead.
    """
    return holding.unseen is None or host in holding.unseen


def _still_wanted(former: Holding, fleet: Fleet, present: set[str]) -> Iterator[tuple[str, str]]:
    """Yield the holders that are down or being replaced, and to which the inventory still gives the application."""
    # An application that has started without its only holder has given that one up.
    for host, ident in former.holders.items() if len(former.holders) > 1 else ():
        # A rollback says nothing about the inventory.
        is_wanted = host in fleet.targets and (fleet.is_rollback or former.application in fleet.wanted(host))
        if is_wanted and ident not in present:
            yield host, ident


def is_spread(fleet: Fleet, holding: Holding) -> bool:
    """Return whether several hosts each keep their own data on purpose, as caches do, and one of them keeps running."""
    name = holding.application
    hosts = fleet.datacenters[holding.datacenter]
    having = [host for host in hosts if name in fleet.running(host) and name in fleet.observed[host].data]
    current = [host for host in having if id_of(fleet, host) not in holding.outdated]
    starting = [host for host in hosts if name in fleet.starting(host)]
    holders = [host for host in starting if id_of(fleet, host) in holding.holders.values()]
    resuming = [host for host in holders if name in fleet.observed[host].data] if len(starting) > 1 else []
    goes_on = any(name in fleet.wanted(host) for host in (*current, *resuming))
    return goes_on and max(len(current), len(holding.holders)) > 1


def without_data(fleet: Fleet, holding: Holding) -> list[str]:
    """Return the hosts on which an application would run without its current data, which the record has elsewhere."""
    name = holding.application
    hosts = [host for host in fleet.datacenters[holding.datacenter] if is_known(fleet, host)]
    holders = [host for host in hosts if id_of(fleet, host) in holding.holders.values()]
    having = {host for host in hosts if name in fleet.observed[host].data}
    outdated = {host for host in having if id_of(fleet, host) in holding.outdated}
    starting = [host for host in hosts if name in fleet.starting(host)]
    wanted = [host for host in hosts if name in fleet.wanted(host)]
    is_superseded = any(name in fleet.running(host) for host in hosts if host not in {*holders, *outdated})
    if not holding.holders or is_superseded:
        return []
    if not holders:
        return starting
    if min(len(holding.holders), len(wanted)) > 1:
        return []
    outdated |= {host for host in having.difference(holders) if _may_be_older(holding, host)}
    if holding.is_filled and not having.intersection(holders):
        return [host for host in starting if host not in having - outdated]
    is_leaving = all(name in fleet.stopping(host) for host in holders)
    return [host for host in (wanted if is_leaving else starting) if host in outdated]
