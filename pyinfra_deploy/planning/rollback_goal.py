"""Choose the build to which a rollback returns the hosts of each package. No host is asked here."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.planning import revisions
from pyinfra_deploy.planning.plan import Refusal
from pyinfra_deploy.planning.risks import listed
from pyinfra_deploy.record.history import Histories, History, Release, Result, entries_of
from pyinfra_deploy.record.revision import Accepted, Build, Revision, revision_of

# Returns the user's command with another --to and, unless that is empty, another --limit.
CommandFor = Callable[[str, str], str]
REBUILD = "build the former version from its commit, and deploy it with --allow {}:downgrade"
_UNPROVEN = frozenset({Result.STOPPED, Result.UNFINISHED})


@dataclass(frozen=True, kw_only=True)
class Choice:
    """The versions to which the ``hosts`` that --limit does not leave out can return."""

    hosts: Hosts
    command_for: CommandFor

    def require_packages(self, goal: Goal) -> None:
        """Refuse a goal if a host that has to go back cannot install it.

        A host that was added after the goal's version does not stop the rollback of the others.
        """
        number = goal.build.number
        later = [name for name, history in self._chosen(goal.histories).items() if _is_later(history, number)]
        lacking = [name for name in later if not self._can_install(name, goal.histories[name], goal.release())]
        if blocking := [name for name in lacking if _was_there(goal.histories[name], number)]:
            remedy = REBUILD.format(goal.build.name)
            if others := [name for name in later if name not in lacking]:
                partial = self.command_for(number, "")
                remedy = f"to return only {listed(others)} to {number}, run: {partial}; or {remedy}"
            raise NoWayBackError(f"the former version is {number}, but {listed(blocking)} cannot install it", remedy)

    def offers(self, packages: Sequence[Histories]) -> Iterator[str]:
        """Yield the lines of advice after a refusal: the versions that --to accepts, and the command for one."""
        for package in packages:
            histories, revision = self._chosen(package), revisions.latest(package).revision
            usable = [each for each in entries_of(histories) if self._is_usable(histories, each)]
            numbers = sorted({each.number for each in usable}, key=version_key)
            if not (numbers and revision):
                continue
            has_repository = any(self.hosts[name].get("cdh_repository_url") for name in histories)
            verb = "had" if has_repository else "kept"
            yield f"or choose with --to among the versions that the hosts have {verb}: {', '.join(numbers)}"
            good = (each.build.number for each in revision.accepted if each.build.number in numbers)
            if earlier := [each for each in good if any(_is_later(history, each) for history in histories.values())]:
                limit = ",".join(histories) if len(packages) > 1 else ""
                yield f"to return to {earlier[-1]}, run: {self.command_for(earlier[-1], limit)}"

    def _chosen(self, histories: Histories) -> dict[str, History]:
        return {name: history for name, history in histories.items() if name in self.hosts and history.has_package}

    def _is_usable(self, histories: Histories, release: Release) -> bool:
        concerned = (name for name, history in histories.items() if _was_there(history, release.number))
        return all(self._can_install(name, histories[name], release) for name in concerned)

    def _can_install(self, host: str, history: History, release: Release) -> bool:
        has_repository = bool(self.hosts[host].get("cdh_repository_url"))
        return release.is_same(history.installed) or bool(history.own_copy(release, has_repository=has_repository))


def require_served(goal: Goal) -> None:
    """Refuse a goal that has not served on all hosts; cdh 0.7.0 may have accepted a hotfix that only some had."""
    number = goal.build.number
    own = {
        name: [each for each in history.releases if each.number == number and each.has_served]
        for name, history in goal.histories.items()
    }
    missing = [name for name, history in goal.histories.items() if not own[name] and _was_there(history, number)]
    was_deployed = any(each.who for entries in own.values() for each in entries)
    # A deploy that accepts a build notes the applications of every host, also of one that is down.
    is_noted = not goal.entry.placement or all(name in goal.entry.placement for name in missing)
    if missing and not (was_deployed and is_noted):
        reason = f"the record has {number} as the former version, but it has not served on {listed(missing)}"
        raise NoWayBackError(reason, REBUILD.format(goal.build.name))


def _is_later(history: History, number: str) -> bool:
    """Return whether a host has a later version, also if dpkg has not finished installing it."""
    version = history.installed.number if history.installed else history.partial
    return version_key(version) > version_key(number)


def _was_there(history: History, number: str) -> bool:
    """Return whether a host has had this version or an earlier one; a deploy may have ended before the host's turn."""
    had = (each for each in history.releases if each.result not in _UNPROVEN or each is history.current)
    return any(version_key(each.number) <= version_key(number) for each in had)


class NoWayBackError(Exception):
    """A rollback is refused before its first change."""

    def __init__(self, reason: str, remedy: str) -> None:
        super().__init__(reason)
        self.refusal = Refusal(f"stopped before the first host: {reason}", remedy)


@dataclass(frozen=True, kw_only=True)
class Goal:
    """The build to which a rollback returns the hosts of one package, with the record that has led to it."""

    build: Build
    revision: Revision
    histories: Histories
    is_rebuilt: bool

    @property
    def entry(self) -> Accepted:
        """What the record knows of the build."""
        return revisions.entry_of(self.revision, self.build) or Accepted(build=self.build)

    def release(self, family: str = "") -> Release:
        """Return the build as an entry of history.json, for hosts of this family or of any."""
        entries = (each for each in entries_of(self.histories) if family in {"", each.family})
        unknown = Release(
            name=self.build.name,
            version=self.build.number,
            family=family,
            time="",
            result=Result.FOUND,
            digest=self.build.digests.get(family, ""),
        )
        return _newest(each for each in entries if self.build.is_same(each.build)) or unknown


def goals_of(packages: Sequence[Histories], version: str) -> list[Goal]:
    """Return a goal for each package that is to be rolled back; raise NoWayBackError if there is none.

    With the ``version`` of --to, these are the packages that have had it. Otherwise they are the packages whose last
    deploy is the latest one, or has not succeeded.
    """
    everyone = {name: history for histories in packages for name, history in histories.items()}
    if not everyone:
        raise NoWayBackError("no host answers", "correct the cause, and try again")
    if goals := list(_named(packages, version) if version else _former(packages)):
        return goals
    last = max(entries_of(everyone), key=lambda each: each.time, default=None)
    what = f"version {version}" if version else "an earlier version that has served"
    remedy = REBUILD.format(last.name) if last else "deploy first"
    raise NoWayBackError(f"{what} is not in the record of {listed(list(everyone))}", remedy)


def _newest(releases: Iterable[Release]) -> Release | None:
    """Return the last release that has served; without one, the last of the others."""
    return max(releases, key=lambda each: (each.result is Result.SERVED, each.time), default=None)


def _named(packages: Sequence[Histories], version: str) -> Iterator[Goal]:
    number = version.removeprefix("v")
    for histories in packages:
        revision, is_rebuilt, _ = revisions.latest(histories)
        release = _newest(each for each in entries_of(histories) if number in {each.number, each.version})
        if revision and release:
            accepted = [each.build for each in revision.accepted if each.build.number == release.number]
            if revision_of(version):
                accepted = [each for each in accepted if each.is_same(release.build)]
            build = accepted[-1] if accepted else release.build
            yield Goal(build=build, revision=revision, histories=histories, is_rebuilt=is_rebuilt)


def _former(packages: Sequence[Histories]) -> Iterator[Goal]:
    found = [(histories, revisions.latest(histories)) for histories in packages]
    last_time = max((latest.revision.since for _, latest in found if latest.revision), default="")
    for histories, (revision, is_rebuilt, conflict) in found:
        if conflict:
            reason = f"the records of {' and '.join(conflict)} conflict, because each has missed a deploy to the other"
            raise NoWayBackError(reason, REBUILD.format(revision.build.name) if revision else "deploy first")
        if revision and (revision.since == last_time or not revision.is_accepted or _is_last(revision, found)):
            _require_new_package(revision)
            if build := revisions.goal_of(revision):
                if is_rebuilt:
                    _require_earlier(build, revision.build)
                yield Goal(build=build, revision=revision, histories=histories, is_rebuilt=is_rebuilt)


def _is_last(revision: Revision, found: Sequence[tuple[Histories, revisions.Latest]]) -> bool:
    """Return whether this revision is a failed deploy without a new build, and no package has a newer build."""
    others = (latest.revision for _, latest in found if latest.revision)
    return bool(revisions.suspects_of(revision)) and all(each.since < revision.time for each in others)


def _require_new_package(revision: Revision) -> None:
    """Refuse a rollback if the last deploy has failed without a new build, because the build is not the cause."""
    if suspects := revisions.suspects_of(revision):
        reason = (
            f"{revision.build.number} has served, and the last deploy, which has not succeeded, has brought no other"
            f" version; a rollback does not undo what it has changed: {listed(suspects)}"
        )
        raise NoWayBackError(reason, "correct that, and deploy again")


def _require_earlier(goal: Build, last: Build) -> None:
    """Refuse to undo a downgrade that no deploy has recorded, because somebody may have begun to roll back by hand."""
    if version_key(goal.number) > version_key(last.number):
        reason = f"{last.number} was installed after {goal.number}, and the record does not say why"
        raise NoWayBackError(reason, f"deploy again to give all hosts {goal.number}")


def kept_versions(histories: Iterable[History]) -> list[str]:
    """Return the versions whose packages all of these hosts have kept."""
    kept = [{each.number for each in history.releases if each.file} for history in histories if history.releases]
    return sorted(set.intersection(*kept), key=version_key) if kept else []
