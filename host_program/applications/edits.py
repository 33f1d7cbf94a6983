"""Find the package's files of an application that somebody has edited or deleted on this host."""

from __future__ import annotations

import contextlib
import json
import os
import stat
from collections.abc import Collection, Iterator, Sequence
from pathlib import PurePath
from shlex import quote

from host_program import state
from host_program.applications import compose_files, integrity, memory
from host_program.applications.copy_plan import FOUND, free_name
from host_program.applications.project import Application, Difference, read_list
from host_program.applications.serving import Container
from host_program.applications.stored_data import database_at, digest_of
from host_program.containers.data_paths import is_below
from host_program.system.files import matching
from host_program.system.output import PROGRAM, Failure

# So many files are named in one message.
NAMED = 5


class Edit(Difference):
    """Files of the package that have another content on this host, or are gone."""

    __slots__ = ()


class LostFiles(Edit):
    """Files that only another installation of the package can restore."""

    __slots__ = ()


class PossibleEdit(Difference):
    """Files that look like configuration and have another content, but that a container can write."""

    __slots__ = ()


class Digests:
    """The digests of an application's files. A file is read again only if the kernel has noted a change of it."""

    def __init__(self, application: Application) -> None:
        self._application = application
        self._file = state.APPLICATION_DIGESTS(application.name)
        self._found: dict[str, list[str]] = {}
        try:
            self._stored = dict(json.loads(self._file.read(application.host)))
        except (ValueError, TypeError):
            self._stored = {}

    def of(self, path: str) -> str:
        """Return the SHA-256 of a regular file; empty for anything else."""
        try:
            status = os.stat(path)
        except OSError:
            return ""
        # No program can set the ctime back.
        stamp = f"{status.st_ino} {status.st_size} {status.st_ctime_ns}"
        former_stamp, digest = self._stored.get(path, ("", ""))
        if stamp != former_stamp:
            digest = digest_of(path) if stat.S_ISREG(status.st_mode) else ""
        self._found[path] = [stamp, digest]
        return str(digest)

    def store(self) -> None:
        """Keep the digests for the next check, which also works without them."""
        if self._found != self._stored:
            with contextlib.suppress(OSError, Failure):
                self._application.write(self._file, json.dumps(self._found))


class Comparison:
    """The package's directory and the copy that the application runs from, each against its list of files.

    ``replaced`` are the mounted files that have been replaced or deleted since their container has started.
    """

    def __init__(self, application: Application, containers: Sequence[Container], replaced: Collection[str]) -> None:
        self._application = application
        self._replaced = replaced
        self._directory = application.host.path(application.directory)
        self._shipped = application.host.path(application.shipped)
        self._wanted = _digests_in(f"{self._shipped}.files")
        self._copied = _digests_in(application.host.path(application.copied))
        self._compose_files = compose_files.choose(self._wanted)
        self._mounts = [mount for each in containers for mount in each.get("Mounts") or () if mount.get("Source")]
        self._writable = memory.read(application)._writable
        self._digests = Digests(application)
        self._damaged = [name for name in self._wanted if not self._is_intact(f"{self._shipped}/{name}", name)]
        # A copy can only be restored from an intact file.
        names = sorted((self._wanted.keys() & self._copied.keys()).difference(self._damaged))
        self._edited = [name for name in names if self._is_protected(name) and self._differs(name)]
        self._unsure = [name for name in names if self._is_writable_configuration(name) and self._differs(name)]
        self._restorable = [name for name in self._damaged if self._is_intact(self._copy_of(name), name)]
        self._digests.store()

    def has_edit_in(self, source: str) -> bool:
        """Return whether a mounted file is edited, or a file in a mounted directory."""
        return any(is_below(self._copy_of(name), source) for name in self._edited)

    def differences(self) -> Iterator[Difference]:
        """Yield the edits, each with the commands that set them aside and restore the package's version."""
        if self._edited:
            yield Edit(_describe(list(map(self._copy_of, self._edited))), self._restore_copies(self._edited))
        inside = [f"{self._shipped}/{name}" for name in self._damaged]
        if (beside := list(integrity.find_damaged_beside(self._application))) or (inside and self._is_interrupted()):
            yield LostFiles(integrity.describe([*beside, *inside]), integrity.REINSTALL)
        elif inside:
            yield self._of_package(inside)
        if self._unsure:
            paths = _named(list(map(self._copy_of, self._unsure)))
            text = f"{paths} differs from the package's version, but a container may write it, because :ro is missing"
            yield PossibleEdit(text, self._restore_copies(self._unsure))

    def _copy_of(self, name: str) -> str:
        return f"{self._directory}/{name}"

    def _is_intact(self, path: str, name: str) -> bool:
        return self._digests.of(path) == self._wanted[name]

    def _differs(self, name: str) -> bool:
        """Return whether the copy has neither version of a file. A database is the host's own, as in an update."""
        path = self._copy_of(name)
        if self._may_be_same(name) and self._digests.of(path) in {self._copied[name], self._wanted[name]}:
            return False
        above = (self._copy_of(str(each)) for each in PurePath(name).parents if each.name)
        return not any(map(database_at, (path, *above)))

    def _may_be_same(self, name: str) -> bool:
        """Return False if the size tells already, so that a file that keeps growing is never read."""
        try:
            has_same_size = os.path.getsize(self._copy_of(name)) == os.path.getsize(f"{self._shipped}/{name}")
        except OSError:
            return False
        return has_same_size or self._copied[name] != self._wanted[name]

    def _is_protected(self, name: str) -> bool:
        """Return whether no container can have made the change of a file."""
        path = self._copy_of(name)
        if name in self._compose_files:
            return True
        if path in self._replaced or not os.path.isfile(path):
            # A container can write into a file that is mounted alone, but can neither replace nor delete it.
            path = os.path.dirname(path)
        if self._writable is not None:
            return not any(is_below(path, top) for top in self._writable)
        # Until the unit has run with this release, only the containers tell who can write what.
        mounts = [each for each in self._mounts if is_below(self._copy_of(name), each["Source"])]
        return bool(mounts) and not any(each.get("RW") and is_below(path, each["Source"]) for each in mounts)

    def _is_writable_configuration(self, name: str) -> bool:
        path = self._copy_of(name)
        mounts = (each for each in self._mounts if is_below(path, each["Source"]))
        is_configuration = any(each["Source"] == path or "/etc/" in f"{each['Destination']}/" for each in mounts)
        return is_configuration and not self._is_protected(name) and not database_at(path)

    def _restore_copies(self, names: Sequence[str]) -> str:
        """Return the remedy. A running container would keep a replaced file, and its program what it has read."""
        moves = self._set_aside(self._directory, names, "")
        commands = (f"systemctl stop {self._application.unit}", *moves, f"{PROGRAM} apply")
        return f"to restore the package's version, which restarts the application: {' && '.join(commands)}"

    def _is_interrupted(self) -> bool:
        """Return whether the damage is in a version that has never run, or dpkg or rpm has left a temporary list."""
        is_new = any(self._copied.get(name) != self._wanted[name] for name in self._damaged)
        return is_new or bool(matching(self._application.host, f"{self._application.shipped}.files?*"))

    def _of_package(self, paths: Sequence[str]) -> Edit:
        text = _describe(paths, "has")
        commands = list(self._set_aside(self._shipped, self._damaged, "package."))
        for name in self._restorable:
            source, target = quote(self._copy_of(name)), quote(f"{self._shipped}/{name}")
            commands.append(f"install -D -m {os.stat(self._copy_of(name)).st_mode & 0o777:o} {source} {target}")
        if self._restorable == self._damaged:
            return Edit(text, f"to restore the package's version: {' && '.join(commands)}")
        if any(map(os.path.lexists, paths)):
            then = "and then deploy again, or reinstall the package"
            return Edit(text, f"set the edit aside with this command, {then}: {' && '.join(commands)}")
        return LostFiles(text, integrity.REINSTALL)

    def _set_aside(self, top: str, names: Sequence[str], prefix: str) -> Iterator[str]:
        """Yield the commands that move files beside the application's directory, where no container sees them."""
        for name in names:
            if os.path.lexists(f"{top}/{name}"):
                saved = free_name(f"{self._directory}.{prefix}{name.replace('/', '%')}")
                yield f"mv {quote(f'{top}/{name}')} {quote(saved)}"


def _digests_in(path: str) -> dict[str, str]:
    """Return the digest of each file in a list, without the files that the host had before the package."""
    return {name: entry.split()[1] for name, entry in read_list(path).items() if not entry.startswith(FOUND)}


def _describe(paths: Sequence[str], verb: str = "uses") -> str:
    changed = [path for path in paths if os.path.isfile(path)]
    deleted = [path for path in paths if not os.path.isfile(path)]
    parts = (
        f"{action} {_named(some)}, which {'was' if len(some) == 1 else 'were'} {event} on this host"
        for action, some, event in ((verb, changed, "changed"), ("lacks", deleted, "deleted"))
        if some
    )
    return ", and ".join(parts)


def _named(paths: Sequence[str]) -> str:
    more = f" and {len(paths) - NAMED} more" if len(paths) > NAMED else ""
    return ", ".join(paths[:NAMED]) + more
