"""Know which applications the package has and the host has started, and where their files are."""

from __future__ import annotations

import json
import os
from typing import NamedTuple

from host_program import state
from host_program.settings import Host, Problem
from host_program.settings.shipped import SHIPPED as SHIPPED  # noqa: PLC0414 - exported
from host_program.settings.shipped import read_index as read_index  # noqa: PLC0414 - exported
from host_program.state import StateFile
from host_program.system.files import matching, read_bytes, read_text, replace_file
from host_program.system.output import PROGRAM

KEY = "APPLICATIONS"
SECRETS = f"/etc/{PROGRAM}/applications"
# The files that the package may have beside an application's directory, in addition to NAME.files: the patterns of
# its data, its variables, its env files outside that directory, and the package's version if it always pulls an image.
BESIDE = ("exclude", "variables", "env-files", "release")


class Service(NamedTuple):
    """A service of Compose: a digest of all that its containers are made of, their number, and whether they may end."""

    digest: str
    replicas: int = 1
    is_job: bool = False


class Record(NamedTuple):
    """What the containers were last started with."""

    fingerprint: str
    services: dict[str, Service]


class Difference(NamedTuple):
    """How this host differs from a new one, and the remedy. With a ``path``, it lasts only while that exists."""

    text: str
    remedy: str
    path: str = ""


class Application(NamedTuple):
    """An application of a host; its paths are without the host's prefix."""

    host: Host
    name: str

    @property
    def unit(self) -> str:
        """The unit that starts it."""
        return f"{PROGRAM}-application@{self.name}.service"

    @property
    def shipped(self) -> str:
        """The package's directory; beside it, NAME.files lists the mode, SHA-256 and path of each file."""
        return f"{SHIPPED}/{self.name}"

    @property
    def directory(self) -> str:
        """The copy that it runs from, where relative mounts keep their data."""
        return state.APPLICATION_COPY(self.name)

    @property
    def copied(self) -> StateFile:
        """The list of the package's files in that copy."""
        return state.APPLICATION_COPIED(self.name)

    @property
    def secrets(self) -> str:
        """The administrator's file with its variables."""
        return f"{SECRETS}/{self.name}.env"

    @property
    def started(self) -> StateFile:
        """The file with its Record, which exists while its containers are ours."""
        return state.APPLICATION_STARTED(self.name)

    @property
    def requested(self) -> StateFile:
        """The fingerprint with which its unit was last started."""
        return state.APPLICATION_REQUESTED(self.name)

    @property
    def error(self) -> StateFile:
        """Why the last attempt did not start its containers, and in a second line the remedy."""
        return state.APPLICATION_ERROR(self.name)

    @property
    def memory(self) -> StateFile:
        """The file of memory.py."""
        return state.APPLICATION_MEMORY(self.name)

    @property
    def watched(self) -> StateFile:
        """The host's other files that its containers are made of, such as a secret with `file`, one in each line."""
        return state.APPLICATION_WATCHED(self.name)

    @property
    def may_start_empty(self) -> StateFile:
        """The fingerprint with which it may start without its former data."""
        return state.APPLICATION_EMPTY(self.name)

    def accept_empty_storage(self) -> None:
        """Let the package's present version start without its former data, at the next `apply`."""
        self.write(self.may_start_empty, self.fingerprint())
        self.accept_present_storage()

    def accept_present_storage(self) -> None:
        """Forget the storage from which it has served, and let the next `apply` run its unit."""
        state.STORAGE_MARKS(self.name).remove(self.host)
        self.requested.remove(self.host)

    def write(self, path: StateFile, text: str) -> None:
        """Write one of its state files for root alone, because a secret could be guessed from a digest."""
        os.makedirs(os.path.dirname(self.host.path(path)), exist_ok=True)
        replace_file(self.host.path(path), text.encode(errors="surrogateescape"), mode=0o600, name=path)

    def fingerprint(self) -> str:
        """Return a digest of its files and secrets."""
        import hashlib  # noqa: PLC0415 - most hosts have no application

        paths = (f"{self.shipped}.files", self.secrets, *self.watched.read(self.host).splitlines())
        parts = [read_bytes(self.host.path(path)) or b"" for path in paths]
        parts += filter(None, (read_bytes(self.host.path(f"{self.shipped}.{end}")) for end in BESIDE))
        return hashlib.sha256(b"\0".join([self.host.built_in.address.encode(), *parts])).hexdigest()

    def record(self) -> Record | None:
        """Return what its containers were started with; None if they never were."""
        try:
            fingerprint, services = json.loads(self.started.read(self.host))
            return Record(fingerprint, {name: Service(*each) for name, each in services.items()})
        except (ValueError, TypeError, AttributeError):
            return None


def read_list(path: str) -> dict[str, str]:
    """Return "MODE SHA256" for each path in a list of files."""
    fields = (line.split(" ", 2) for line in read_text(path).splitlines())
    return {each[2]: f"{each[0]} {each[1]}" for each in fields if len(each) == 3}


def shipped(host: Host) -> list[str]:
    """Return the names of the package's applications."""
    return _names(host, f"{SHIPPED}/*.files")


def in_order(host: Host, names: list[str]) -> list[str]:
    """Return the names in the order of the package's cdh.toml, after those that the package lacks."""
    listed = list(read_index(host))
    return sorted(names, key=lambda name: listed.index(name) if name in listed else -1)


def started(host: Host) -> list[str]:
    """Return the names of the applications whose containers this package has started."""
    return _names(host, state.APPLICATION_STARTED("*"))


def dropped(host: Host) -> list[Application]:
    """Return the applications that still run here, although the package has dropped them."""
    return [Application(host, name) for name in sorted({*started(host)} - {*shipped(host)})]


def _names(host: Host, pattern: str) -> list[str]:
    return [os.path.basename(path).rpartition(".")[0] for path in matching(host, pattern)]


def key_problem(host: Host) -> Problem | None:
    """Return the problem of a key that names an application which the package lacks."""
    words = [word for word in host.values[KEY].split() if word not in {"all", "none"}]
    names = shipped(host) if words else []
    unknown = " or ".join(word for word in words if word not in names)
    reason = f"the package has no application {unknown}; it has {', '.join(names) or 'none'}"
    return host.problem(KEY, reason) if unknown else None
