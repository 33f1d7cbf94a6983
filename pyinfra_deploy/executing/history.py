"""Record a deploy on its hosts, and let them keep its package. A host that cannot do that is still deployed to."""

import hashlib
import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.context import host as current

from pyinfra_deploy.clusters.lock import deployer
from pyinfra_deploy.executing.preparation import send
from pyinfra_deploy.executing.rollout import Rollout
from pyinfra_deploy.facts import DATA_ID, RECORD, RELEASES
from pyinfra_deploy.inventory.content import content_digest
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import FLEET, Hosts, package_name, with_defaults
from pyinfra_deploy.inventory.index import local_packages, package_version
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.observing.new_package import new_package
from pyinfra_deploy.operations import (
    digest_of,
    run_script,
    writing,
)
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning import revisions
from pyinfra_deploy.planning.next_record import Attempt, NextRecord, histories_of
from pyinfra_deploy.planning.replaced_secrets import Memory
from pyinfra_deploy.record.history import History, Release, Result, entries_of
from pyinfra_deploy.record.past_secrets import PATH, Past
from pyinfra_deploy.record.revision import Build, Revision, revision_of
from pyinfra_deploy.ssh.session import (
    ask,
    run_on_host,
)
from pyinfra_deploy.steps import releases
from pyinfra_deploy.steps.application_secrets import writing_privately
from pyinfra_deploy.steps.names import APPLY, INSTALL

# By application and host.
type Files = dict[tuple[str, str], Past]


@dataclass(kw_only=True)
class Recorder:
    """Writes one deploy into the hosts' records. ``has_former`` says afterwards whether a rollback would undo it."""

    say: Callable[[str], None]
    has_former: bool = False
    inventory: str = ""
    time: str = field(init=False, default="")
    _begun: list[tuple[Attempt, Revision]] = field(init=False, default_factory=list)
    _records: NextRecord = field(init=False, repr=False, compare=False)
    _secrets: SecretRecord = field(init=False, repr=False, compare=False)

    def is_due(self, rollout: Rollout) -> bool:
        """Return whether the hosts' record differs from what it would be after this deploy."""
        return any(map(_has_news, _attempts(rollout, self.time))) or self._records_of(rollout).has_news()

    def _records_of(self, rollout: Rollout) -> NextRecord:
        names = {name: str(data.get(FLEET) or "") for name, data in rollout.hosts.items()}
        return NextRecord(rollout.fleet, names, self.inventory)

    def begin(self, rollout: Rollout) -> None:
        """Give the record to every host that answers, and the package to each one that is to install it.

        So every host can tell that the deploy has not finished, even if the host on which it failed is down.
        """
        self.time = releases.timestamp(datetime.now(UTC))
        self._records = self._records_of(rollout)
        attempts = filter(_has_news, _attempts(rollout, self.time))
        self._begun = [(attempt, _signed(attempt.revision_before_waves())) for attempt in attempts]
        self._use(self._begun)
        keepers = self._keepers(rollout)
        self._give_ids(keepers)
        self._on_hosts(keepers, partial(self._note_begin, rollout))
        self._note_former(rollout)
        self._secrets = SecretRecord(rollout)
        self._secrets.begin()

    def _give_ids(self, hosts: Hosts) -> None:
        """Write the new IDs before any record names them: a holder without its ID looks like a replacement."""
        ids = self._records.ids
        if new := {name: hosts[name] for name in hosts if ids[name] != self._records.histories[name].data_id}:
            self._on_hosts(new, lambda: _write_text(DATA_ID, ids[current.name]))

    def _note_begin(self, rollout: Rollout) -> None:
        history = self._records.histories[current.name]
        self._write_record(history)
        has_served = any(_has_served(current.name, history, attempt) for attempt, _ in self._begun)
        if INSTALL in rollout.fleet.steps(current.name):
            release = self._new_release(history.family)
            if not release.is_same(history.installed):
                _write_history(
                    _with_new_entry(history, release, has_served=has_served),
                    rollout.uploaded.get(current.name),
                )
        elif current.name in rollout.hosts and current.name in self._records.revisions:
            self._keep_installed(history, has_served=has_served)

    def _keep_installed(self, history: History, *, has_served: bool) -> None:
        """Give the package file to a host that has got this build from apt or an image, so that it can return to it."""
        if history.installed is None or history.own_copy(history.installed):
            return
        package = new_package(host_data(), history.family)
        if package and (release := self._new_release(history.family)).is_same(history.installed):
            uploaded = send(package.path)
            _write_history(_with_new_entry(history, release, has_served=has_served), uploaded)
            run_on_host(StringCommand("rm", "-f", uploaded), f"{uploaded} cannot be removed")

    def _new_release(self, family: str) -> Release:
        """Return the current host's entry for this deploy."""
        data = host_data()
        name = package_name(data)
        entry = Release(
            name=name,
            version=str(data["cdh_version"]),
            family=family,
            time=self.time,
            result=Result.UNFINISHED,
            who=deployer(),
        )
        if kept := instructions_in(current.data.dict()).release:
            return replace(kept, time=entry.time, result=entry.result, who=entry.who, is_rollback=True)
        if package := new_package(data, family):
            return replace(
                entry,
                version=package_version(package.path, family, name),
                digest=content_digest(package.path, family),
                file=f"{hashlib.sha256(package.path.read_bytes()).hexdigest()}.{family}",
                programs=package.programs_digest,
                applications=package.application_digests,
                selection=package.selection,
            )
        return entry

    def finish(self, rollout: Rollout) -> None:
        """Record how the deploy has ended, unless it has ended before its first wave."""
        if not self._begun:
            return
        outcomes = {each.host: each for each in rollout.outcomes()}
        has_stopped = bool(rollout.stopped)
        self._records.note_end(rollout.fleet, outcomes)
        self._use(
            [
                (each, _signed(each.revision_after_waves(begun, rollout.fleet, outcomes, has_stopped=has_stopped)))
                for each, begun in self._begun
            ]
        )
        lost = {name for name, each in outcomes.items() if each.step == "connect"}
        hosts = {name: data for name, data in self._keepers(rollout).items() if name not in lost}
        self._on_hosts(hosts, partial(self._note_end, outcomes, has_stopped=has_stopped))
        self._note_former(rollout)
        self._secrets.finish()

    def _note_end(self, outcomes: Mapping[str, Outcome], *, has_stopped: bool) -> None:
        history = releases.read_history()
        self._write_record(history)
        state = outcomes[current.name].state if current.name in outcomes else State.OK
        # A canary has not served yet: it must not push out a kept package, nor count as served in history.json.
        if (
            state is State.OK
            and not has_stopped
            and not _has_accepted(history, self._records.revisions.get(current.name))
        ):
            return
        entries = _with_outcome(history, self.time, state, has_stopped=has_stopped)
        if history.recorded and entries != history.releases:
            _write_history(releases.pruned(entries, history.installed))

    def _use(self, found: list[tuple[Attempt, Revision]]) -> None:
        """Make these revisions the ones that the next write stores on their hosts."""
        self._records.revisions = {name: revision for attempt, revision in found for name in attempt.histories}

    def _note_former(self, rollout: Rollout) -> None:
        """Set ``has_former`` from the records as they are written now.

        Until they are written, a rollback would not undo this deploy, but the successful one before it.
        """
        self.has_former = any(self._can_return(name, data) for name, data in rollout.all_hosts.items())

    def _can_return(self, host: str, data: Mapping[str, Any]) -> bool:
        """Return whether a rollback would undo the deploy, and a host can install the version to which it leads."""
        revision = self._records.revisions.get(host)
        if revision is None or revision.is_accepted or not (goal := revisions.goal_of(revision)):
            return False
        if goal.is_same(revision.build) and not revision.is_rollback:
            return False
        own = (each for each in self._records.histories[host].releases if goal.is_same(each.build))
        return any(each.file or data.get("cdh_repository_url") for each in own)

    def _keepers(self, rollout: Rollout) -> Hosts:
        everyone = rollout.all_hosts
        return {name: everyone[name] for name in self._records.hosts_to_write()}

    def _write_record(self, history: History) -> None:
        _write_text(RECORD, self._records.of(current.name, history).model_dump_json())

    def _on_hosts(self, hosts: Hosts, work: Callable[[], None]) -> None:
        """Change the record of these hosts, and warn of those on which that fails."""
        _, faults = ask(hosts, work)
        for fault in faults:
            self.say(f"warning: {fault.host}: a rollback will not know of this deploy: {fault.reason}")


class SecretRecord:
    """The files of former secrets during one deploy or rollback."""

    def __init__(self, rollout: Rollout) -> None:
        self._rollout = rollout
        self._before = rollout.fleet
        self._memory = Memory(rollout.fleet)
        self._files: Files = {}

    def begin(self) -> None:
        """Record the new values before any host has them, so that an interrupted deploy has left its name."""
        if not self._before.changing:
            return
        now = int(datetime.now(UTC).timestamp())
        self._files = {
            (application, host): past for application, host, past in self._memory.list_before_waves(now, deployer())
        }
        stored = {(name, host): self._before.observed[host].secret_values[name].stored for name, host in self._files}
        self._write({key: past for key, past in self._files.items() if past != stored[key]})

    def finish(self) -> None:
        """Record the values that serve after a host's turn. The next deploy notices those that serve only later."""
        done = {each.host for each in self._rollout.outcomes() if self._has_proved(each)}
        served = {
            (application, host): self._memory.served(application, host, past)
            for (application, host), past in self._files.items()
            if host in done and application in self._before.wanted(host)
        }
        self._write({key: past for key, past in served.items() if past != self._files[key]})

    def _has_proved(self, outcome: Outcome) -> bool:
        """Return whether a host has applied its present secrets, and its applications were then found healthy."""
        may_break = self._rollout.hosts[outcome.host].get("cdh_may_break") or ()
        has_applied = not {APPLY, INSTALL}.isdisjoint(outcome.changed)
        return outcome.state is State.OK and has_applied and "application" not in may_break

    def _write(self, files: Files) -> None:
        def write() -> None:
            for (application, name), past in files.items():
                if name == current.name:
                    path, text = PATH.format(application), f"{past.model_dump_json()}\n"
                    run_on_host(writing_privately(path, text), f"{path} cannot be written")

        _, faults = ask({name: self._rollout.hosts[name] for _, name in files}, write)
        for fault in faults:
            self._rollout.say(f"warning: {fault.host}: it will not know which secrets were replaced: {fault.reason}")


def _attempts(rollout: Rollout, time: str) -> Iterator[Attempt]:
    """Yield an Attempt for each package of the inventory, unless none of its hosts takes part."""
    for group in revisions.by_package(rollout.all_hosts):
        histories = histories_of(rollout.fleet, group)
        chosen = [rollout.hosts[name] for name in histories if name in rollout.hosts]
        families = {each.family for each in histories.values()}
        is_rollback = rollout.fleet.is_rollback
        builds = (instructions_in(data).goal if is_rollback else _new_build(data, families) for data in chosen)
        if build := next(filter(None, builds), None):
            yield Attempt(fleet=rollout.fleet, hosts=group, build=build, time=time)


def _new_build(given: Mapping[str, Any], families: Iterable[str]) -> Build | None:
    """Return the build that a host's data name; None if there is no package for these families."""
    data = with_defaults(given)
    name = package_name(data)
    if data["cdh_repository_url"]:
        version = str(data["cdh_version"])
        return Build(name=name, number=version, digests=revision_of(version))
    versions = []
    digests = {}
    for family in sorted(families):
        for path in local_packages(data["cdh_packages"], family, name)[-1:]:
            versions.append(package_version(path, family, name))
            # The hosts that need a damaged package have been refused.
            with suppress(ValueError):
                digests[family] = content_digest(path, family)
    return Build(name=name, number=versions[0], digests=digests) if versions else None


def _has_news(attempt: Attempt) -> bool:
    """Return whether a deploy needs a new revision: it changes a host, or the stored revision is not current."""
    if any(name in attempt.fleet.changing for name in attempt.hosts):
        return True
    if any(_lacks_package_file(attempt, name) for name in attempt.histories):
        return True
    last, is_rebuilt, _ = revisions.latest(attempt.histories)
    if last is None or is_rebuilt or any(each.record.revision != last for each in attempt.histories.values()):
        return True
    ended = attempt.revision_after_waves(attempt.revision_before_waves(), attempt.fleet, {}, has_stopped=False)
    return any(getattr(ended, key) != getattr(last, key) for key in ("build", "target", "is_accepted", "is_sound"))


def _lacks_package_file(attempt: Attempt, host: str) -> bool:
    """Return whether a host of this deploy has its build from apt or an image, and can get the local package file."""
    history = attempt.histories[host]
    if attempt.fleet.is_rollback or not attempt.fleet.targets[host].is_chosen or history.installed is None:
        return False
    is_local = history.family in attempt.build.digests
    return is_local and history.has(attempt.build) and not history.own_copy(history.installed)


def _signed(revision: Revision) -> Revision:
    return revisions.numbered(revision, secrets.token_hex(6)).model_copy(update={"who": deployer()})


def _has_accepted(history: History, revision: Revision | None) -> bool:
    return history.installed is not None and revisions.entry_of(revision, history.installed.build) is not None


def _has_served(host: str, history: History, attempt: Attempt) -> bool:
    """Return whether a host's installed package is to be recorded as served.

    That is so if its build is accepted, unless it still fails here and has served nowhere; cdh 0.7.0 may have accepted
    such a hotfix.
    """
    current = history.current
    still_fails = current and current.result is Result.FAILED and attempt.fleet.failing(host)
    served = (each for each in entries_of(attempt.histories) if each.result is Result.SERVED)
    if still_fails and not any(each.is_same(current) for each in served):
        return False
    return _has_accepted(history, attempt.previous)


def _with_new_entry(history: History, release: Release, *, has_served: bool) -> tuple[Release, ...]:
    """Return a host's history with the entry of a new deploy added.

    With ``has_served``, the entry of the installed package is marked as served first.
    """
    entries = _with_installed_served(history) if has_served else history.releases
    # The host's own clock has given the time of a package that was found there.
    earlier = (replace(each, time=min(each.time, release.time)) for each in entries)
    return releases.pruned((*earlier, release), history.installed)


def _with_installed_served(history: History) -> tuple[Release, ...]:
    """Return a host's history with the entry of the installed package marked as served.

    That entry also gets the exact version and digest, which a package from a repository lacked until now.
    """
    if history.installed is None:
        return history.releases
    exact: dict[str, Any] = {"version": history.installed.version, "digest": history.installed.digest}
    entry = history.current
    return tuple(replace(each, result=Result.SERVED, **exact) if each is entry else each for each in history.releases)


def _with_outcome(history: History, time: str, state: State, *, has_stopped: bool) -> tuple[Release, ...]:
    """Return a host's history with the result of the deploy that began at ``time``.

    Its package has served only if the host is healthy, and the deploy has not stopped at another host.
    """
    if state is State.OK and not has_stopped:
        return _with_installed_served(history)
    result = Result.STOPPED if state in {State.OK, State.WAITING} else Result.FAILED
    return tuple(
        replace(each, result=result) if (each.time, each.result) == (time, Result.UNFINISHED) else each
        for each in history.releases
    )


def _write_history(entries: tuple[Release, ...], package: str | None = None) -> None:
    """Replace a host's history.json; ``package`` is the uploaded file of the last entry, which the host is to keep."""
    text = releases.as_text(entries)
    kept = (package, entries[-1].file) if package else ()
    command = run_script("releases-write.sh", RELEASES, digest_of(text), *kept, _stdin=text)
    run_on_host(command, f"{RELEASES} cannot be written")


def _write_text(path: str, line: str) -> None:
    run_on_host(writing(path, f"{line}\n", mode="0644", owner="root:root"), f"{path} cannot be written")
