"""Derive the revision and the record that hosts are to have before and after a deploy. No host is asked here."""

import secrets
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning import holders, revisions
from pyinfra_deploy.planning.hosts import Fleet, Names, is_known
from pyinfra_deploy.record.history import History
from pyinfra_deploy.record.revision import Accepted, Build, Record, Revision
from pyinfra_deploy.steps.names import INSTALL, WAIT


def _placement_of(fleet: Fleet, hosts: Iterable[str]) -> dict[str, Names]:
    """Return the applications that run on each host; on one that does not answer, those that should."""
    return {host: tuple(sorted(fleet.running(host) if is_known(fleet, host) else fleet.wanted(host))) for host in hosts}


def _with_present_placement(revision: Revision, fleet: Fleet, hosts: Collection[str]) -> Revision:
    """Return the revision with each accepted build's placement and variables updated from these hosts.

    This runs before a deploy changes the hosts. It also pins the applications that keep data or get new secrets.
    """
    pinned = {name for host in hosts for name in _pinned_on(fleet, host)}
    current = revision.build if revision.is_accepted else None
    entries = (
        _as_seen(_pin(entry, pinned), fleet, hosts, is_current=entry.build.is_same(current))
        for entry in revision.accepted
    )
    return revision.model_copy(update={"accepted": tuple(entries)})


def _pin_all(revision: Revision) -> Revision:
    """Return the revision with all applications pinned, so that a rollback moves none of them.

    An outdated record may not know that an application has data.
    """
    names = {name for entry in revision.accepted for placed in entry.placement.values() for name in placed}
    return revision.model_copy(update={"accepted": tuple(_pin(entry, names) for entry in revision.accepted)})


def _pin(entry: Accepted, names: set[str]) -> Accepted:
    return entry.model_copy(update={"pinned": tuple(sorted(names.union(entry.pinned)))})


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


def histories_of(fleet: Fleet, hosts: Sequence[str]) -> dict[str, History]:
    """Return the histories of those hosts that answer, and that have a package or are about to get one."""
    usable = {host: seen for host in hosts if (seen := fleet.observed.get(host)) and seen.compared.is_good}
    found = {host: seen.history for host, seen in usable.items() if seen.history}
    return {host: each for host, each in found.items() if each.has_package or each.recorded or host in fleet.changing}


def _serves_everywhere(fleet: Fleet, histories: Mapping[str, History]) -> bool:
    """Return whether all hosts that have a package have the same build, and are healthy now."""
    installed = {name: each.installed for name, each in histories.items() if each.installed}
    is_same = all(each.is_same(next(iter(installed.values()))) for each in installed.values())
    return is_same and all(_is_healthy(fleet, name) for name in installed)


def _is_healthy(fleet: Fleet, host: str) -> bool:
    seen = fleet.observed[host]
    return WAIT not in seen.compared.changed and not seen.is_outdated and not fleet.failing(host)


@dataclass(frozen=True, kw_only=True)
class Attempt:
    """One deploy or rollback of one build, from which the revisions at its start and its end are derived.

    ``hosts`` are all that get this package by the inventory, and ``fleet`` is their state before the first wave.
    """

    fleet: Fleet
    hosts: Sequence[str]
    build: Build
    time: str

    @cached_property
    def histories(self) -> dict[str, History]:
        """The histories of the hosts that keep the record."""
        return histories_of(self.fleet, self.hosts)

    @cached_property
    def previous(self) -> Revision | None:
        """The last revision, updated with what the hosts show now.

        If its build serves on all hosts by now, it counts as accepted, even though its own deploy has failed or was
        interrupted.
        """
        revision, is_rebuilt, _ = revisions.latest(self.histories)
        if revision is None:
            return None
        if self.fleet.is_rollback:
            return _pin_all(revision) if is_rebuilt else revision
        have_build = [each.has(revision.build) for each in self.histories.values() if each.has_package]
        all_answer = all(is_known(self.fleet, host) for host in self.hosts)
        if all_answer and have_build and all(have_build) and _serves_everywhere(self.fleet, self.histories):
            revision = revisions.accept(revision, _placement_of(self.fleet, self.hosts))
        return _with_present_placement(revision, self.fleet, self.histories)

    def revision_before_waves(self) -> Revision:
        """Return the revision to store before the first wave."""
        if self.fleet.is_rollback and self.previous:
            return revisions.begin_rollback(self.previous, self.build, self.time)
        revision = revisions.begin_deploy(self.previous, self.build, self.time)
        changing = [host for host in self.histories if host in self.fleet.changing]
        secrets = (each for host in changing for each in self._secrets_on(host))
        changes = (each for host in changing for each in self._changes_on(host))
        update = {
            "secrets": tuple(dict.fromkeys((*revision.secrets, *secrets))),
            "changes": tuple(dict.fromkeys((*revision.changes, *changes))),
            "shipped": self.fleet.targets[self.hosts[0]].order or None,
        }
        return revision.model_copy(update=update)

    def _secrets_on(self, host: str) -> Iterator[str]:
        for application, names in self.fleet.observed[host].secrets.items():
            yield from (f"the secret {name} of {application}" for name in names)

    def _changes_on(self, host: str) -> Names:
        if not self.histories[host].has_package:
            return (f"the new host {host}",)
        seen = self.fleet.observed[host]
        subjects = (line.partition(": ")[0] for line in seen.compared.differences)
        return tuple(each for each in subjects if each not in {"package", *map(ENV_FILE.format, seen.secrets)})

    def revision_after_waves(
        self, revision: Revision, now: Fleet, outcomes: Mapping[str, Outcome], *, has_stopped: bool
    ) -> Revision:
        """Return the revision to store after the last wave, in which the build is accepted, failed or still new.

        ``revision`` is the result of ``revision_before_waves``, and ``now`` is the fleet after the last wave.
        """
        turns = {host: outcomes[host] for host in self.hosts if host in self.fleet.changing}
        if failed := [host for host, outcome in turns.items() if _has_failed(outcome)]:
            # A host that was unhealthy before says nothing about the build.
            unwell = (host for host in failed if turns[host].state is State.UNHEALTHY and not self.fleet.failing(host))
            were_upgraded = any(INSTALL in turns[host].changed for host in unwell)
            return revisions.mark_failed(revision, failed, were_upgraded=were_upgraded)
        done = {host for host, outcome in turns.items() if outcome.state is State.OK}
        others = self._answering(done)
        is_unproven = any(host in self.hosts and host not in self.histories for host in revision.failed_on)
        if has_stopped or is_unproven or not all(_is_healthy(self.fleet, host) for host in others):
            return revision
        if all(history.has(self.build) for history in others.values()):
            return revisions.accept(revision, _placement_of(now, self.hosts))
        return revision.model_copy(update={"is_sound": True, "failed_on": ()})

    def _answering(self, done: set[str]) -> dict[str, History]:
        """Return the histories of the hosts that have a package and are not in ``done``, the hosts just updated."""
        found = {host: self.fleet.observed[host].history for host in self.hosts if host in self.fleet.observed}
        return {host: each for host, each in found.items() if each and each.has_package and host not in done}


def _has_failed(outcome: Outcome) -> bool:
    return outcome.state is State.UNHEALTHY or (outcome.state is State.FAILED and bool(outcome.changed))


class NextRecord:
    """The content of revision.json that a deploy is to write on each host that answers.

    ``names`` has the value of cdh_fleet for each host that --limit does not leave out.
    """

    def __init__(self, fleet: Fleet, names: Mapping[str, str], inventory: str) -> None:
        self.histories = histories_of(fleet, list(fleet.targets))
        self.revisions: dict[str, Revision] = {}  # by host, unless the deploy does not concern its package
        self._fleet = fleet
        self._names = names
        self._inventory = inventory
        self._running = {host: fleet.running(host) for host in self.histories if fleet.observed[host].is_known}
        self.ids = {host: self._id_for(host) for host in self.histories}
        self._data = holders.holdings(holders.recalled(fleet), fleet, self._running, self.ids)

    def _id_for(self, host: str) -> str:
        """Return the ID of a host's data; a host gets one with its first application that keeps any."""
        has_data = bool(holders.data_applications(self._fleet, host))
        return self.histories[host].data_id or (secrets.token_hex(8) if has_data else "")

    def note_end(self, now: Fleet, outcomes: Mapping[str, Outcome]) -> None:
        """Note where the data is after the last wave. On a host that has failed, an application may have started."""
        # A server that still waits for its second turn has changed, but has started no application.
        tried = (each for each in outcomes.values() if each.changed and each.state is not State.WAITING)
        failed = {each.host for each in tried if not each.is_good}
        running = {
            host: now.running(host) | (now.starting(host) if host in failed else set()) for host in self._running
        }
        self._data = holders.holdings(self._data, self._fleet, running, self.ids)
        # A new volume counts as filled until a deploy finds it empty.
        for key, entry in self._data.items():
            if any(entry.application in now.running(host) - self._fleet.running(host) for host in entry.holders):
                self._data[key] = entry.model_copy(update={"is_filled": True, "number": entry.number + 1})

    def of(self, host: str, history: History) -> Record:
        """Return the record of a host that has this history now."""
        record = history.record
        update: dict[str, object] = {"data": tuple(self._data.values())}
        if host in self.revisions:
            update |= {"revision": self.revisions[host], "seen": history.last_time}
        if host in self._names:
            update |= {"fleet": self._names[host] or record.fleet, "inventory": self._inventory or record.inventory}
        return record.model_copy(update=update)

    def has_news(self) -> bool:
        """Return whether a host's record must be written although no host changes.

        That a volume has become empty or filled is not enough, because the next real deploy records that.
        """
        minor = {"data": {"__all__": {"number", "is_filled"}}}
        pairs = ((self.of(host, history), history.record) for host, history in self.histories.items())
        return any(new.model_dump(exclude=minor) != old.model_dump(exclude=minor) for new, old in pairs)

    def hosts_to_write(self) -> list[str]:
        """Return the hosts whose new record differs from the one that they had before the deploy."""
        return [host for host, history in self.histories.items() if self.of(host, history) != history.record]
