"""Find a package's last revision, and derive the next one from it. No host is asked here.

docs/concepts/deploy-record.md defines the terms, and draws the steps that these functions take.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.inventory.data import Hosts, package_name
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.planning.former_release import Histories, is_disproved, last_deploy, served_releases
from pyinfra_deploy.record.history import KEPT_PACKAGES, History, Release, Result
from pyinfra_deploy.record.revision import Accepted, Build, Revision

# A host that has missed more revisions than these is taken to be merely behind.
_ANCESTORS = 50


class Latest(NamedTuple):
    """The last revision. It is guessed from history.json if the record is missing, outdated or in conflict."""

    revision: Revision | None
    is_guessed: bool = False
    conflict: tuple[str, ...] = ()  # two hosts, neither of which knows the other's revision


def by_package(hosts: Hosts) -> list[list[str]]:
    """Return the groups of hosts to which the inventory gives the same package; each has its own revisions."""
    groups: dict[tuple[str, str], list[str]] = {}
    for name, data in hosts.items():
        directory = instructions_in(data).source or data.get("cdh_packages")
        source = data.get("cdh_version") if data.get("cdh_repository_url") else directory
        groups.setdefault((package_name(data), str(source)), []).append(name)
    return list(groups.values())


def latest(histories: Histories) -> Latest:
    """Return the last revision of these hosts."""
    found = {name: each.record.revision for name, each in histories.items() if each.record.revision}
    if not found:
        return Latest(_guessed(histories, None), is_guessed=True)
    first = max(found, key=lambda name: found[name].number)
    head = found[first]
    rivals = {name: each.id for name, each in found.items() if not _precedes(each, head)}
    if not rivals and not any(_has_changed(each, head) for each in histories.values()):
        return Latest(head)
    merged = head.model_copy(update={"ancestors": (*head.ancestors, *dict.fromkeys(rivals.values()))})
    return Latest(_guessed(histories, merged), is_guessed=True, conflict=(first, *rivals)[:2] if rivals else ())


def _precedes(revision: Revision, head: Revision) -> bool:
    return revision.id in {head.id, *head.ancestors} or revision.number < head.number - _ANCESTORS


def _has_changed(history: History, head: Revision) -> bool:
    """Return whether a host has got a package after the revision ``head``, without a revision that records it.

    That happens if somebody installs one with apt or dnf, or if the last deploy was one of cdh 0.6.0.
    """
    own = history.record.revision
    if own and history.last_time in {history.record.seen, own.time}:
        return False
    if own and own.id == head.id:
        return True
    # A host without any revision may be new, and have its package from an image.
    return any((own or each.who) and each.time > head.time for each in history.releases[-1:])


def _guessed(histories: Histories, head: Revision | None) -> Revision | None:
    """Return a revision that is rebuilt from history.json, for a fleet whose revision.json is missing or outdated.

    ``head`` is the outdated revision, if there is one. The result keeps what it knows of the accepted builds.
    """
    last = last_deploy(histories)
    if last is None:
        return None
    served = sorted(served_releases(histories), key=lambda each: _position_in(head, each))
    good = [each.build for each in served if _is_good(each, histories, head)]
    earlier = [each for each in good if not each.is_same(last.build)]
    is_accepted = len(earlier) < len(good) and last.result is Result.SERVED
    builds = [*earlier, last.build] if is_accepted or last.is_rollback else good
    return Revision(
        **(head.model_dump(include={"number", "id", "ancestors"}) if head else {}),
        build=last.build,
        since=last.time,
        is_rollback=last.is_rollback,
        is_accepted=is_accepted,
        target=last.build if last.is_rollback else _last(earlier),
        accepted=tuple(entry_of(head, each) or Accepted(build=each) for each in builds[-KEPT_PACKAGES:]),
        shipped=None if last.applications is None or last.is_rollback else tuple(last.applications),
    )


def _position_in(head: Revision | None, release: Release) -> int:
    """Return the key that sorts releases in the order in which the revision ``head`` has accepted their builds.

    A release that is not accepted there, or that is newer than the revision, comes last.
    """
    accepted = head.accepted if head else ()
    entry = entry_of(head, release.build)
    return accepted.index(entry) if head and entry and release.time <= head.time else len(accepted)


def _is_good(release: Release, histories: Histories, head: Revision | None) -> bool:
    """Return whether a rollback may choose a release.

    The verdict of the revision ``head`` holds, unless a later entry in a host's history contradicts it.
    """
    if head and entry_of(head, release.build):
        return not is_disproved(replace(release, time=max(release.time, head.time)), histories)
    if head and release.time <= head.time:
        is_undecided = head.build.is_same(release.build) and not head.failed_on
        if not is_undecided:
            return False
    return _reached_all(release, histories) and not is_disproved(release, histories)


def _reached_all(release: Release, histories: Histories) -> bool:
    """Return whether a deploy has seen a release serve, and each host of that time has had it.

    That is not so for a canary, or for a package that somebody has installed by hand.
    """
    hosts = (each for each in histories.values() if each.releases and each.releases[0].time <= release.time)
    return release.result is Result.SERVED and all(_has_had(each, release) for each in hosts)


def _has_had(history: History, release: Release) -> bool:
    """Return whether a host has a release now and has not failed with it, or has served it earlier.

    Serving does not count if a rollback has since taken the host to a lower version.
    """
    version = version_key(release.number)
    undone = (each.time for each in history.releases if each.is_rollback and version_key(each.number) < version)
    since = max(undone, default="")
    served = (each for each in history.releases if each.has_served and each.time >= since)
    has_failed = history.current is not None and history.current.result is Result.FAILED
    return any(map(release.is_same, served)) or (release.is_same(history.installed) and not has_failed)


def _last(builds: Iterable[Build]) -> Build | None:
    return next(reversed(list(builds)), None)


def entry_of(revision: Revision | None, build: Build) -> Accepted | None:
    """Return the entry of an accepted build; None for any other."""
    return next((each for each in (revision.accepted if revision else ()) if each.build.is_same(build)), None)


def goal_of(revision: Revision) -> Build | None:
    """Return the build to which a rollback without --to returns after this revision; None if there is none."""
    if revision.is_accepted or (revision.is_rollback and not revision.failed_on):
        return revision.target
    return _last(each.build for each in revision.accepted)


def suspects_of(revision: Revision) -> tuple[str, ...]:
    """Return the secrets and other changes of a deploy that has brought no new build, and has not succeeded.

    A rollback would not undo these, so it refuses to run. The result is empty after any other deploy.
    """
    is_suspect = revision.is_accepted and not revision.is_sound and not revision.is_rollback
    return (*revision.secrets, *revision.changes) if is_suspect else ()


def numbered(revision: Revision, ident: str) -> Revision:
    """Return a revision with the next number and the ID ``ident``; its former ID joins its ancestors."""
    ancestors = tuple(filter(None, (*revision.ancestors, revision.id)))[-_ANCESTORS:]
    return revision.model_copy(update={"number": revision.number + 1, "id": ident, "ancestors": ancestors})


def deploying(previous: Revision | None, build: Build, time: str) -> Revision:
    """Return the revision to store before the first wave of a deploy of ``build``.

    If the build is new, the last accepted build becomes the target of a later rollback.
    """
    revision = _begun(previous or Revision(build=build, since=time), build, time)
    if previous and not build.is_same(previous.build):
        target = _last(each.build for each in _others(previous, build))
        revision = revision.model_copy(update={"target": target})
    return revision.model_copy(update={"is_rollback": False})


def returning_to(previous: Revision, build: Build, time: str) -> Revision:
    """Return the revision to store before the first wave of a rollback to ``build``.

    The builds that were accepted after that one are abandoned: they leave the list of accepted builds.
    """
    if entry := entry_of(previous, build):
        kept = previous.accepted[: previous.accepted.index(entry) + 1]
    else:
        kept = tuple(each for each in previous.accepted if version_key(each.build.number) <= version_key(build.number))
    return _begun(previous, build, time).model_copy(update={"is_rollback": True, "target": build, "accepted": kept})


def _begun(previous: Revision, build: Build, time: str) -> Revision:
    update: dict[str, object] = {"time": time, "is_sound": False}
    if previous.is_sound:
        update |= {"secrets": (), "changes": ()}
    if not build.is_same(previous.build):
        update |= {"build": build, "since": time, "is_accepted": False, "failed_on": ()}
    return previous.model_copy(update=update)


def _others(revision: Revision, build: Build) -> tuple[Accepted, ...]:
    return tuple(each for each in revision.accepted if not each.build.is_same(build))


def accepting(revision: Revision, placement: Mapping[str, tuple[str, ...]]) -> Revision:
    """Return the revision with its build marked as accepted; ``placement`` has each host's applications."""
    entry = entry_of(revision, revision.build) or Accepted(build=revision.build)
    # A host that has missed a rollback still needs the former placement.
    if not revision.is_rollback:
        entry = entry.model_copy(update={"placement": dict(placement), "pinned": ()})
    accepted = (*_others(revision, revision.build), entry)[-KEPT_PACKAGES:]
    return revision.model_copy(update={"accepted": accepted, "is_accepted": True, "is_sound": True, "failed_on": ()})


def failing(revision: Revision, hosts: Collection[str], *, were_upgraded: bool) -> Revision:
    """Return the revision with its build marked as failed on these hosts.

    ``were_upgraded`` says that a host is unhealthy after it has installed the package. If no secret or setting has
    changed too, the build is the cause, and is no longer accepted.
    """
    update: dict[str, object] = {"failed_on": tuple(sorted({*revision.failed_on, *hosts}))}
    if were_upgraded and not (revision.is_rollback or revision.secrets or revision.changes):
        update |= {"is_accepted": False, "accepted": _others(revision, revision.build)}
    return revision.model_copy(update=update)
