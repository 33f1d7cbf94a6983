"""Check that the hosts can install a rollback's version, and offer --to if it chooses none. No host is asked here."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.planning.former_release import Histories, entries_of, good_releases, own_copy
from pyinfra_deploy.planning.risks import listed
from pyinfra_deploy.planning.rollback_goal import REBUILD, Goal, NoWayBackError
from pyinfra_deploy.record.history import History, Release

# Returns the user's command with another --to and, unless that is empty, another --limit.
CommandFor = Callable[[str, str], str]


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
        for histories in filter(None, map(self._chosen, packages)):
            usable = [each for each in entries_of(histories) if self._is_usable(histories, each)]
            numbers = sorted({each.number for each in usable}, key=version_key)
            if not numbers:
                continue
            has_repository = any(self.hosts[name].get("cdh_repository_url") for name in histories)
            verb = "had" if has_repository else "kept"
            yield f"or choose with --to among the versions that the hosts have {verb}: {', '.join(numbers)}"
            good = (each.number for each in good_releases(histories) if each.number in numbers)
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
        return release.is_same(history.installed) or bool(own_copy(history, release, has_repository=has_repository))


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
    """Return whether a host has had this version or an earlier one."""
    return any(version_key(each.number) <= version_key(number) for each in history.releases)
