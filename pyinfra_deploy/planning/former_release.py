"""Read from the hosts' history.json which releases have served. No host is asked here.

A rollback needs that for --to, and if revision.json is missing or outdated.
"""

from collections.abc import Iterable, Mapping

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.record.history import History, Release, Result

Histories = Mapping[str, History]


def last_deploy(histories: Histories) -> Release | None:
    """Return the newest entry in any host's history; of several with the same time, one that has served."""
    entries = (each.releases[-1] for each in histories.values() if each.releases)
    return max(entries, key=lambda each: (each.time, bool(each.who), each.result is Result.SERVED), default=None)


def good_releases(histories: Histories) -> list[Release]:
    """Return each release that has served, and has not failed or been rolled back since; the newest comes last."""
    return [each for each in served_releases(histories) if not is_disproved(each, histories)]


def served_releases(histories: Histories) -> list[Release]:
    """Return one entry for each build that has served on a host, the oldest first.

    Packages that were merely found on a host come before those that a deploy has seen serve.
    """
    served = sorted((each for each in entries_of(histories) if each.has_served), key=_rank)
    distinct: list[Release] = []
    for each in reversed(served):
        if not any(map(each.is_same, distinct)):
            distinct.insert(0, each)
    return distinct


def is_disproved(release: Release, histories: Histories) -> bool:
    """Return whether a release has failed on a host, or was rolled back, since the time of its entry."""
    return any(_speaks_against(history, release) for history in histories.values())


def _speaks_against(history: History, release: Release) -> bool:
    """Return whether an upgrade of a host to a release has failed, or a rollback has gone back behind it."""
    had_another = any(not each.is_same(release) for each in history.releases)
    own = [each for each in history.releases if each.is_same(release) and not each.is_rollback]
    if had_another and own and own[-1].result is Result.FAILED and own[-1].time >= release.time:
        return True
    rollbacks = (each for each in history.releases if each.is_rollback and each.time > release.time)
    return any(version_key(each.number) < version_key(release.number) for each in rollbacks)


def _rank(release: Release) -> tuple[bool, str]:
    return release.result is Result.SERVED, release.time


def named_release(histories: Histories, version: str) -> Release | None:
    """Return the release of --to; of several builds with that version, the last one that has served."""
    number = version.removeprefix("v")
    return newest(each for each in entries_of(histories) if number in {each.number, each.version})


def newest(releases: Iterable[Release]) -> Release | None:
    """Return the last release that has served; without one, the last of the others."""
    return max(releases, key=_rank, default=None)


def entries_of(histories: Histories) -> list[Release]:
    """Return the entries of all hosts."""
    return [each for history in histories.values() for each in history.releases]


def own_copy(history: History, release: Release, *, has_repository: bool) -> Release | None:
    """Return the entry in a host's history from which it can install a release; None if there is none.

    The host needs the kept file or a repository, because no host gets a package from another one.
    """
    own = [each for each in reversed(history.releases) if each.is_same(release)]
    usable = [each for each in own if each.file] or (own if has_repository else [])
    return next(iter(usable), None)


def kept_versions(histories: Iterable[History]) -> list[str]:
    """Return the versions whose packages all of these hosts have kept."""
    kept = [{each.number for each in history.releases if each.file} for history in histories if history.releases]
    return sorted(set.intersection(*kept), key=version_key) if kept else []
