"""What a host tells of its past: its releases, its fleet and its cluster. No host is asked here."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from pyinfra_deploy.record.revision import Build, Record, number_of, revision_of

# A host keeps so many packages that have served, and remembers so many other deploys.
KEPT_PACKAGES = 5
KEPT_ATTEMPTS = 10


class Result(StrEnum):
    """How a deploy has ended."""

    SERVED = "served"
    FAILED = "failed"  # on this host
    STOPPED = "stopped"  # at another host
    UNFINISHED = "unfinished"  # it still runs, was interrupted, or has left out hosts
    FOUND = "found"  # no recorded deploy has installed the package


@dataclass(frozen=True, slots=True, kw_only=True)
class Release:
    """A package that a deploy was to install. ``time`` is that of the deploy, and the same on all of its hosts."""

    name: str
    version: str
    family: str
    time: str
    result: Result
    who: str = ""
    digest: str = ""  # that of content.py; for a package from a repository, it is known only once that is installed
    file: str = (
        ""  # its name among the host's kept packages, which begins with its SHA-256; empty if the host does not have it
    )
    is_rollback: bool = False
    # What the plan of a rollback needs. ``programs`` is the digest of all but the applications, and empty if unknown.
    programs: str = ""
    applications: Mapping[str, str] | None = None  # the digest of each
    selection: str = "all"

    @property
    def number(self) -> str:
        """The version without the revision that only the rpm has."""
        return number_of(self.version)

    @property
    def build(self) -> Build:
        """What a revision calls it."""
        digests = {self.family: self.digest} if self.digest else {}
        return Build(name=self.name, number=self.number, digests=digests | revision_of(self.version))

    @property
    def has_served(self) -> bool:
        """Whether it has served, which a package that was merely found is taken to have."""
        return self.result in {Result.SERVED, Result.FOUND}

    def is_same(self, other: Release | None) -> bool:
        """Return whether another one is the same build; the digests of a deb and an rpm cannot be compared."""
        return other is not None and self.number == other.number and self.build.is_same(other.build)


@dataclass(frozen=True, slots=True, kw_only=True)
class History:
    """A host's record, the oldest entry first, and the package that it has now."""

    family: str
    recorded: tuple[Release, ...] = ()
    installed: Release | None = None
    partial: str = ""  # the version whose installation has not ended
    record: Record = field(default_factory=Record)
    data_id: str = ""

    @property
    def releases(self) -> tuple[Release, ...]:
        """The record, followed by the installed package if something else has installed that."""
        served = max((at for at, each in enumerate(self.recorded) if each.result is Result.SERVED), default=0)
        if self.installed is None or any(each.is_same(self.installed) for each in self.recorded[served:]):
            return self.recorded
        return *self.recorded, self.installed

    @property
    def current(self) -> Release | None:
        """The latest entry of the installed package."""
        return next((each for each in reversed(self.releases) if each.is_same(self.installed)), None)

    @property
    def last_time(self) -> str:
        """The time of the last entry."""
        return self.releases[-1].time if self.releases else ""

    @property
    def has_package(self) -> bool:
        """Whether a package is installed, at least partly."""
        return bool(self.installed or self.partial)

    def has(self, build: Build) -> bool:
        """Return whether this build is installed."""
        return self.installed is not None and build.is_same(self.installed.build)

    def own_copy(self, release: Release, *, has_repository: bool = False) -> Release | None:
        """Return the entry from which the host can install a release; None if there is none.

        The host needs the kept file or a repository, because no host gets a package from another one.
        """
        own = [each for each in reversed(self.releases) if each.is_same(release)]
        usable = [each for each in own if each.file] or (own if has_repository else [])
        return next(iter(usable), None)


type Histories = Mapping[str, History]


def entries_of(histories: Histories) -> list[Release]:
    """Return the entries of all hosts."""
    return [each for history in histories.values() for each in history.releases]


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """The digest of the CA that `init` has made, and the addresses of the servers; each is empty if it is unknown."""

    ca: str = ""
    peers: frozenset[str] = frozenset()

    @property
    def is_known(self) -> bool:
        """Whether there is anything to compare."""
        return bool(self.ca or self.peers)

    def is_other(self, other: Cluster) -> bool:
        """Return whether two clusters are known to differ. Servers come and go, so one in common is enough."""
        if self.ca and other.ca:
            return self.ca != other.ca
        return bool(self.peers and other.peers) and self.peers.isdisjoint(other.peers)


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """A host's record, which has the name of its fleet, and its cluster."""

    record: Record
    cluster: Cluster
