"""Remember where applications ran under each accepted build. No host is asked here."""

from collections.abc import Collection, Iterable

from pyinfra_deploy.planning.hosts import Fleet, Names, is_known
from pyinfra_deploy.record.revision import Accepted, Revision


def placement_of(fleet: Fleet, hosts: Iterable[str]) -> dict[str, Names]:
    """Return the applications that run on each host; on one that does not answer, those that should."""
    return {host: tuple(sorted(fleet.running(host) if is_known(fleet, host) else fleet.wanted(host))) for host in hosts}


def remembered(revision: Revision, fleet: Fleet, hosts: Collection[str]) -> Revision:
    """Return the revision with each accepted build's placement and variables updated from these hosts.

    This runs before a deploy changes the hosts. It also pins the applications that keep data or get new secrets.
    """
    pinned = {name for host in hosts for name in _pinned_on(fleet, host)}
    entries = []
    for entry in revision.accepted:
        is_current = revision.is_accepted and entry.build.is_same(revision.build)
        updated = entry.model_copy(update={"pinned": tuple(sorted(pinned.union(entry.pinned)))})
        entries.append(_as_seen(updated, fleet, hosts, is_current=is_current))
    return revision.model_copy(update={"accepted": tuple(entries)})


def pin_all(revision: Revision) -> Revision:
    """Return the revision with all applications pinned, so that a rollback moves none of them.

    An outdated record may not know that an application has data.
    """
    names = {name for entry in revision.accepted for placed in entry.placement.values() for name in placed}
    entries = (
        entry.model_copy(update={"pinned": tuple(sorted(names.union(entry.pinned)))}) for entry in revision.accepted
    )
    return revision.model_copy(update={"accepted": tuple(entries)})


def _pinned_on(fleet: Fleet, host: str) -> Names:
    seen = fleet.observed[host]
    return *fleet.targets[host].with_data, *seen.data, *seen.secrets


def _as_seen(entry: Accepted, fleet: Fleet, hosts: Iterable[str], *, is_current: bool) -> Accepted:
    placement = dict(entry.placement)
    required = entry.required
    for host in (each for each in hosts if is_known(fleet, each)):
        seen = fleet.observed[host]
        running = fleet.running(host)
        has_build = seen.history is not None and seen.history.has(entry.build)
        if has_build and seen.required is not None:
            required = dict(seen.required)
        if has_build and (is_current or host not in placement):
            placement[host] = tuple(sorted(running))
        elif host in placement:
            # If a later package drops one of these, it returns to its last host, and not to an outdated copy.
            followed = set(entry.pinned).intersection(seen.required or ())
            placement[host] = tuple(sorted(set(placement[host]) - followed | running & followed))
    return entry.model_copy(update={"placement": placement, "required": required})
