"""Decide what an update writes, removes and keeps in an application's directory, before anything is drained."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Sequence
from shlex import quote

from host_program.applications import compose_files, data_files
from host_program.applications.compose import StartError
from host_program.applications.project import Application, Difference, read_list
from host_program.applications.stored_data import database_at, digest_of, files_below
from host_program.containers.data_paths import is_below
from host_program.system.files import SUFFIX, read_text
from host_program.system.output import PROGRAM

# The mode in the list for a file that the host had already, with the package's content. It is never removed.
FOUND = "0000"


class CopyPlan:
    """The plan for one update; ``writable`` are the paths of the host that containers can write.

    ``listed`` is the list of the package's files afterwards. What the host keeps has its former entry there, so a
    container that mounts it is not replaced. Raise StartError if the update cannot keep a file.
    """

    def __init__(self, application: Application, writable: Sequence[str]) -> None:
        self._application, self._writable = application, writable
        self.directory, shipped = (application.host.path(path) for path in (application.directory, application.shipped))
        self.miscopied = find_miscopied(application)
        self.former = read_list(application.host.path(application.copied)) | self.miscopied
        self.wanted = read_list(f"{shipped}.files")
        self.listed: dict[str, str] = {}
        self.removed: set[str] = set()
        self.written: list[str] = []
        self.differences: list[Difference] = []
        self._databases: dict[str, str] = {}
        excluded = read_text(f"{shipped}.exclude").splitlines()
        for name in sorted(self.former.keys() - self.wanted.keys()):
            if data_files.is_excluded(name, excluded):
                self.listed[name] = self.former[name]
            elif not find_link(self.directory, name):
                self._plan_removal(name)
        for name in self.wanted:
            self._plan_file(name)

    def path(self, name: str) -> str:
        """Return a file's path."""
        return refuse_link(self.directory, name)

    def list_digests(self, name: str) -> list[str]:
        """Return the digests that a file has in the former and in the new package."""
        return [entries[name].split()[1] for entries in (self.former, self.wanted) if name in entries]

    def is_unchanged(self, name: str) -> bool:
        """Return whether the host's file has the content of the former or of the new package."""
        digests = self.list_digests(name)
        return bool(digests) and digest_of(f"{self.directory}/{name}") in digests

    def _plan_removal(self, name: str) -> None:
        path = self.path(name)
        if database := self._database_of(name):
            self.listed[name] = self.former[name]
            self._report_database(database, "although the package has dropped it")
        elif self.is_unchanged(name) and not self.former[name].startswith(FOUND):
            self.removed.add(name)
        elif os.path.lexists(path) and not self._is_writable(path):
            text = f"keeps {path}, which the package has dropped, because this host has written it"
            self.differences.append(Difference(text, f"if nothing needs it: {self._set_aside(path)}", path))

    def _plan_file(self, name: str) -> None:
        path, entry, former = self.path(name), self.wanted[name], self.former.get(name)
        is_writable = self._is_writable(path) and name not in compose_files.choose(self.wanted)
        database, obstacle = self._database_of(name), self._obstacle(name)
        if database or obstacle:
            self.listed.update({name: former} if former else {})
            if obstacle and not database:
                self._keep_foreign(obstacle, is_writable=is_writable)
            elif entry != former and digest_of(path) != entry.split()[1]:
                self._report_database(database, "and does not use the package's copy")
        elif entry == former and os.path.isfile(path):
            self.listed[name] = entry
        elif is_writable and (former or FOUND).startswith(FOUND) and digest_of(path) == entry.split()[1]:
            self.listed[name] = f"{FOUND} {entry.split()[1]}"
        else:
            self.listed[name] = entry
            self.written.append(name)

    def _keep_foreign(self, path: str, *, is_writable: bool) -> None:
        """Keep what may be a container's data. Any other file would make the new version run with a wrong one."""
        if not is_writable:
            reason = f"{path} did not come from the package, which has another version of it"
            raise StartError(reason, self._set_aside(path))
        text = f"keeps {path} in place of the package's version, because the package did not install it"
        self._report(text, path, f"to use the package's version: {self._set_aside(path)}")

    def _report_database(self, path: str, detail: str) -> None:
        remedy = f"to give up this host's database: {self._set_aside(path)}"
        self._report(f"keeps its {self._databases[path]} database in {path}, {detail}", path, remedy)

    def _report(self, text: str, path: str, otherwise: str) -> None:
        name = os.path.relpath(path, self.directory)
        difference = Difference(text, f'add "{name}" to the application\'s exclude in the package; or {otherwise}')
        if difference not in self.differences:
            self.differences.append(difference)

    def _set_aside(self, path: str) -> str:
        move = f"mv {quote(path)} {quote(free_name(path))}"
        return f"systemctl stop {self._application.unit} && {move} && {PROGRAM} apply"

    def _is_writable(self, path: str) -> bool:
        return any(is_below(path, top) for top in self._writable)

    def _obstacle(self, name: str) -> str:
        """Return what the host has in the way of a file, if the package did not install it."""
        path = self.path(name)
        if os.path.isfile(path) and not os.path.islink(path):
            return "" if name in self.former or self.is_unchanged(name) else path
        found = (*(each for each in _list_above(self.directory, name) if os.path.isfile(each)), *files_below(path))
        foreign = next((each for each in found if os.path.relpath(each, self.directory) not in self.removed), "")
        return path if foreign and is_below(foreign, path) else foreign

    def _database_of(self, name: str) -> str:
        """Return the path of the host's own database that a file belongs to, or would be written into."""
        file = f"{self.directory}/{name}"
        for path in (*_list_above(self.directory, name), file, data_files.main_file(file)):
            if path not in self._databases:
                kind = database_at(path)
                self._databases[path] = kind if kind and not self._is_plain_copy(path) else ""
            if self._databases[path]:
                return path
        return ""

    def _is_plain_copy(self, path: str) -> bool:
        """Return whether a database is only the package's: one that is read, or a first copy that was interrupted."""
        companions = [f"{path}{ending}" for ending in data_files.COMPANIONS]
        files = (each for top in (path, *companions) for each in files_below(top) if SUFFIX not in each)
        for file in files:
            name = os.path.relpath(file, self.directory)
            if (name in self.former and self._is_writable(file)) or not self.is_unchanged(name):
                return False
        return True


def find_miscopied(application: Application) -> dict[str, str]:
    """Return the true entry of each file that the last update has installed with another content than it has listed.

    Release 0.9.0 has done that after a crash of dpkg. The times tell such a file from an edit: an update writes its
    files, then its list, and then renames them in that order.
    """
    top, copied, found = application.host.path(application.directory), application.host.path(application.copied), {}
    for name, entry in read_list(copied).items():
        with contextlib.suppress(OSError):
            file, listed = os.lstat(f"{top}/{name}"), os.stat(copied)
            is_in_order = file.st_mtime_ns <= listed.st_mtime_ns <= file.st_ctime_ns <= listed.st_ctime_ns
            if is_in_order and file.st_mtime_ns < file.st_ctime_ns:
                mode, digest = entry.split()
                if (actual := digest_of(f"{top}/{name}")) != digest:
                    found[name] = f"{mode} {actual}"
    return found


def _list_above(top: str, name: str) -> list[str]:
    """Return the directories between the application's and a file, the outermost first."""
    parts = name.split("/")
    return ["/".join((top, *parts[:end])) for end in range(1, len(parts))]


def find_link(top: str, name: str) -> str:
    """Return the link that a container has put above a file; empty if there is none."""
    return next(filter(os.path.islink, _list_above(top, name)), "")


def refuse_link(top: str, name: str) -> str:
    """Return a file's path; raise StartError for a link above it, which root must not follow."""
    if link := find_link(top, name):
        remedy = f"move it away, or name it in the application's exclude; then: {PROGRAM} apply"
        raise StartError(f"{link} is a link, where the package has a directory", remedy)
    return f"{top}/{name}"


def free_name(path: str) -> str:
    """Return the name under which a file can be saved without overwriting an earlier copy."""
    saved, number = f"{path}.saved", 1
    while os.path.lexists(saved):
        number += 1
        saved = f"{path}.saved.{number}"
    return saved
