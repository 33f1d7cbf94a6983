"""Describe a deploy as a revision of one package, before its first wave and at its end. No host is asked here."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning import revisions
from pyinfra_deploy.planning.hosts import Fleet, Names, is_known
from pyinfra_deploy.record.history import History
from pyinfra_deploy.record.revision import Accepted, Build, Revision
from pyinfra_deploy.steps.names import INSTALL, WAIT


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


def histories_of(fleet: Fleet, hosts: Sequence[str]) -> dict[str, History]:
    """Return the histories of those hosts that answer, and that have a package or are about to get one."""
    usable = {host: seen for host in hosts if (seen := fleet.observed.get(host)) and seen.compared.is_good}
    found = {host: seen.history for host, seen in usable.items() if seen.history}
    return {host: each for host, each in found.items() if each.has_package or each.recorded or host in fleet.changing}


def serves_everywhere(fleet: Fleet, histories: Mapping[str, History]) -> bool:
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
        revision, is_guessed, _ = revisions.latest(self.histories)
        if revision is None:
            return None
        if self.fleet.is_rollback:
            return pin_all(revision) if is_guessed else revision
        have_build = [each.has(revision.build) for each in self.histories.values() if each.has_package]
        all_answer = all(is_known(self.fleet, host) for host in self.hosts)
        if all_answer and have_build and all(have_build) and serves_everywhere(self.fleet, self.histories):
            revision = revisions.accepting(revision, placement_of(self.fleet, self.hosts))
        return remembered(revision, self.fleet, self.histories)

    def revision_before_waves(self) -> Revision:
        """Return the revision to store before the first wave."""
        if self.fleet.is_rollback and self.previous:
            return revisions.returning_to(self.previous, self.build, self.time)
        revision = revisions.deploying(self.previous, self.build, self.time)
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
            unwell = (host for host in failed if turns[host].state is State.UNHEALTHY)
            were_upgraded = any(INSTALL in turns[host].changed for host in unwell)
            return revisions.failing(revision, failed, were_upgraded=were_upgraded)
        done = {host for host, outcome in turns.items() if outcome.state is State.OK}
        others = self._answering(done)
        is_unproven = any(host in self.hosts and host not in self.histories for host in revision.failed_on)
        if has_stopped or is_unproven or not all(_is_healthy(self.fleet, host) for host in others):
            return revision
        if all(history.has(self.build) for history in others.values()):
            return revisions.accepting(revision, placement_of(now, self.hosts))
        return revision.model_copy(update={"is_sound": True, "failed_on": ()})

    def _answering(self, done: set[str]) -> dict[str, History]:
        """Return the histories of the hosts that have a package and are not in ``done``, the hosts just updated."""
        found = {host: self.fleet.observed[host].history for host in self.hosts if host in self.fleet.observed}
        return {host: each for host, each in found.items() if each and each.has_package and host not in done}


def _has_failed(outcome: Outcome) -> bool:
    return outcome.state is State.UNHEALTHY or (outcome.state is State.FAILED and bool(outcome.changed))
