"""Find a package's last revision, and derive the next one from it. No host is asked here.

docs/dev/deploy.md defines the terms, and draws the steps that these functions take.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.inventory.data import Hosts, package_name
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.record.history import KEPT_PACKAGES, Histories, History, Release, Result
from pyinfra_deploy.record.revision import Accepted, Build, Revision

# A host that has missed more revisions than these is taken to be merely behind.
_ANCESTORS = 50


class Latest(NamedTuple):
    """The last revision. It ``is_rebuilt`` if revision.json is missing, outdated or in conflict."""

    revision: Revision | None
    is_rebuilt: bool = False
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
    """Return the last revision of these hosts, followed by the installations that it has not recorded."""
    found = {name: each.record.revision for name, each in histories.items() if each.record.revision}
    first = max(found, key=lambda name: found[name].number, default="")
    revision = head = found.get(first)
    rivals = {name: each.id for name, each in found.items() if not _precedes(each, found[first])}
    if head and rivals:
        revision = head.model_copy(update={"ancestors": (*head.ancestors, *dict.fromkeys(rivals.values()))})
    missed = [(name, each) for name, history in histories.items() for each in _unrecorded(history, head)]
    for name, release in sorted(missed, key=lambda pair: (pair[1].time, bool(pair[1].who), pair[1].has_served)):
        revision = _replay(revision, name, release, histories)
    return Latest(revision, is_rebuilt=bool(missed or rivals), conflict=(first, *rivals)[:2] if rivals else ())


def _precedes(revision: Revision, head: Revision) -> bool:
    return revision.id in {head.id, *head.ancestors} or revision.number < head.number - _ANCESTORS


def _unrecorded(history: History, head: Revision | None) -> Sequence[Release]:
    """Return the packages that a host has got after the revision ``head``.

    Somebody has installed them with apt or dnf, or with cdh 0.6.0, or while the hosts of ``head`` were down.
    """
    own = history.record.revision
    if head is None:
        return history.releases
    if own and _precedes(own, head) and history.last_time in {history.record.seen, own.time}:
        return ()
    # A host without any revision may be new, and have its package from an image.
    later = [each for each in history.releases if each.time > head.time and (own or each.who)]
    # The time of an installation with apt is by the host's clock, which may be behind.
    if not later and own and own.id == head.id and history.installed:
        return (history.installed,)
    return later


def _replay(previous: Revision | None, host: str, release: Release, histories: Histories) -> Revision:
    """Return the revision that a deploy would have stored for one entry of a host's history.json."""
    if previous and release.is_rollback:
        revision = begin_rollback(previous, release.build, release.time)
    else:
        revision = begin_deploy(previous, release.build, release.time)
    shipped = None if release.applications is None or release.is_rollback else tuple(release.applications)
    revision = revision.model_copy(update={"is_accepted": False, "shipped": shipped, "secrets": (), "changes": ()})
    if release.result is Result.FAILED:
        return mark_failed(revision, [host], were_upgraded=not all(map(release.is_same, histories[host].releases)))
    # A canary is not accepted, and neither is a package that somebody has installed by hand.
    if release.result is Result.SERVED and all(_was_serving(each, release) for each in histories.values()):
        return accept(revision)
    return revision


def _was_serving(history: History, release: Release) -> bool:
    """Return whether a host served the build of a release at that release's time, or was added only later."""
    last = next((each for each in reversed(history.releases) if each.time <= release.time), None)
    if last is None:
        return True
    return last.is_same(release) and (last.has_served or (last is history.current and last.result is not Result.FAILED))


def _last_build(entries: Sequence[Accepted]) -> Build | None:
    return entries[-1].build if entries else None


def entry_of(revision: Revision | None, build: Build) -> Accepted | None:
    """Return the entry of an accepted build; None for any other."""
    return next((each for each in (revision.accepted if revision else ()) if each.build.is_same(build)), None)


def goal_of(revision: Revision) -> Build | None:
    """Return the build to which a rollback without --to returns after this revision; None if there is none."""
    if revision.is_accepted or (revision.is_rollback and not revision.failed_on):
        return revision.target
    return _last_build(revision.accepted)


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


def begin_deploy(previous: Revision | None, build: Build, time: str) -> Revision:
    """Return the revision to store before the first wave of a deploy of ``build``.

    If the build is new, the last accepted build becomes the target of a later rollback.
    """
    revision = _begin(previous or Revision(build=build, since=time), build, time)
    if previous and not build.is_same(previous.build):
        revision = revision.model_copy(update={"target": _last_build(_others(previous, build))})
    return revision.model_copy(update={"is_rollback": False})


def begin_rollback(previous: Revision, build: Build, time: str) -> Revision:
    """Return the revision to store before the first wave of a rollback to ``build``.

    The builds that were accepted after that one are abandoned: they leave the list of accepted builds.
    """
    if entry := entry_of(previous, build):
        kept = previous.accepted[: previous.accepted.index(entry) + 1]
    else:
        kept = tuple(each for each in previous.accepted if version_key(each.build.number) <= version_key(build.number))
    return _begin(previous, build, time).model_copy(update={"is_rollback": True, "target": build, "accepted": kept})


def _begin(previous: Revision, build: Build, time: str) -> Revision:
    update: dict[str, object] = {"time": time, "is_sound": False}
    if previous.is_sound:
        update |= {"secrets": (), "changes": ()}
    if not build.is_same(previous.build):
        update |= {"build": build, "since": time, "is_accepted": False, "failed_on": ()}
    return previous.model_copy(update=update)


def _others(revision: Revision, build: Build) -> tuple[Accepted, ...]:
    return tuple(each for each in revision.accepted if not each.build.is_same(build))


def accept(revision: Revision, placement: Mapping[str, tuple[str, ...]] | None = None) -> Revision:
    """Return the revision with its build marked as accepted; ``placement`` has each host's applications, if known."""
    entry = entry_of(revision, revision.build) or Accepted(build=revision.build)
    # A host that has missed a rollback still needs the former placement.
    if placement is not None and not revision.is_rollback:
        entry = entry.model_copy(update={"placement": dict(placement), "pinned": ()})
    accepted = (*_others(revision, revision.build), entry)[-KEPT_PACKAGES:]
    return revision.model_copy(update={"accepted": accepted, "is_accepted": True, "is_sound": True, "failed_on": ()})


def mark_failed(revision: Revision, hosts: Collection[str], *, were_upgraded: bool) -> Revision:
    """Return the revision with its build marked as failed on these hosts.

    ``were_upgraded`` says that a host is unhealthy after it has installed the package. If no secret or setting has
    changed too, the build is the cause, and is no longer accepted.
    """
    update: dict[str, object] = {"failed_on": tuple(sorted({*revision.failed_on, *hosts}))}
    if were_upgraded and not (revision.is_rollback or revision.secrets or revision.changes):
        update |= {"is_accepted": False, "accepted": _others(revision, revision.build)}
    return revision.model_copy(update=update)
