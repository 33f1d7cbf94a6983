"""Store Consul's rendered files: below /run for Consul, and as a copy on the disk for a start without Python."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Mapping
from functools import partial
from typing import NamedTuple

from host_program import state
from host_program.settings import FILE, Host
from host_program.system import changes
from host_program.system.changes import Change
from host_program.system.files import give_to_group, read_bytes, write_private
from host_program.system.output import Failure, warn

SUBJECT = "consul"
DIRECTORIES = (state.CONSUL_BELOW, state.CONSUL_ABOVE, state.CONSUL_TLS)
_OF_OUTAGES = (state.CACHE_BYPASS, state.RECOVERY_TOKEN)
MODE = 0o640
# The marker file of a complete copy.
SAVED_COMPLETE = f"{state.SAVED}/whole"


class Stored(NamedTuple):
    """The content of each file, and the status of each file and directory, by their paths below /run."""

    contents: dict[str, bytes]
    statuses: dict[str, os.stat_result]


def read(host: Host, base: str) -> Stored:
    """Read the directories below /run, or their copies; raise PermissionError if this user may not."""
    stored = Stored({}, {})
    for directory in DIRECTORIES:
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            entries = list(os.scandir(_below(host, base, directory)))
            stored.statuses[directory] = os.stat(_below(host, base, directory))
            for entry in (each for each in entries if f"{directory}/{each.name}" not in _OF_OUTAGES):
                stored.statuses[f"{directory}/{entry.name}"] = entry.stat(follow_symlinks=False)
                stored.contents[f"{directory}/{entry.name}"] = read_bytes(entry.path) or b""
    return stored


def _below(host: Host, base: str, path: str) -> str:
    return host.path(base + path.removeprefix(state.RUN))


def update(host: Host, present: Stored, wanted: Mapping[str, bytes], group: int) -> Iterator[Change]:
    """Yield the changes after which the directories have the wanted files, which only root and the group read."""
    write = partial(_store, host, wanted, group)
    for directory in DIRECTORIES:
        if directory not in present.statuses:
            yield Change(SUBJECT, f"create {directory}", partial(_create, host, directory, group))
    # What was rendered before Consul was installed belongs to another group.
    for path, status in present.statuses.items():
        if group not in {-1, status.st_gid}:
            yield Change(SUBJECT, f"give {path} to Consul's group", partial(give_to_group, host.path(path), group))
    for path, content in wanted.items():
        if present.contents.get(path) != content:
            yield Change(SUBJECT, f"write {path}", partial(write, path), path)
        elif present.statuses[path].st_mode & 0o7777 != MODE and not os.path.isdir(host.path(path)):
            yield Change(SUBJECT, f"restore the mode of {path}", partial(write, path))
    for path in sorted(present.contents.keys() - wanted.keys()):
        yield from changes.remove(host, SUBJECT, path)


def _create(host: Host, directory: str, group: int) -> None:
    os.makedirs(host.path(directory), mode=0o750, exist_ok=True)
    give_to_group(host.path(directory), group)


def _store(host: Host, wanted: Mapping[str, bytes], group: int, path: str) -> None:
    try:
        # The temporary file is in another directory, because Consul reads every file beside ``path``.
        write_private(host.path(path), wanted[path], group=group, mode=MODE, folder=host.path(state.RUN))
    except OSError as error:
        raise Failure(f"{path} cannot be written and is unchanged: {error.strerror}") from None


def if_written(host: Host, wanted: Mapping[str, bytes], change: Change) -> Change:
    """Return the change so that it does nothing after a file could not be written, as on a full disk."""

    def execute() -> None:
        if read(host, state.RUN).contents == wanted:
            change.execute()

    return change._replace(execute=execute)


def mark_complete(host: Host) -> Iterator[Change]:
    """Yield the change that lets Consul start with the files.

    A deploy runs `apply` while the settings or a secret are newer than this marker file.
    """
    inputs = (FILE, *(host.values[key] for key in host.built_in.secrets if host.values[key].startswith("/")))
    written = _modified(host, state.CONSUL_COMPLETE)
    if written < 0 or any(_modified(host, path) > written for path in inputs):
        yield Change(SUBJECT, f"write {state.CONSUL_COMPLETE}", partial(_write, host, state.CONSUL_COMPLETE, ""))


def _modified(host: Host, path: str) -> int:
    try:
        return os.stat(host.path(path)).st_mtime_ns
    except OSError:
        return -1


def save(host: Host, wanted: Mapping[str, bytes], group: int) -> Iterator[Change]:
    """Yield the change that copies the files to the disk."""
    base = state.SAVED
    try:
        saved = read(host, base).contents
    except OSError:
        saved = {}

    def copy() -> None:
        for path in (state.RUN, *DIRECTORIES):
            os.makedirs(_below(host, base, path), exist_ok=True)
            os.chmod(_below(host, base, path), 0o750)  # noqa: S103 - Consul's group reads it
            give_to_group(_below(host, base, path), group)
        # The marker file is removed first, so that a partial copy is never used.
        with contextlib.suppress(FileNotFoundError):
            os.unlink(host.path(SAVED_COMPLETE))
        for path in saved.keys() - wanted.keys():
            os.unlink(_below(host, base, path))
        for path, content in wanted.items():
            write_private(_below(host, base, path), content, group=group, is_synced=True)
        _write(host, SAVED_COMPLETE, "")

    def execute() -> None:
        try:
            copy()
        except OSError as error:
            warn(f"{base} cannot be written: {error.strerror}; without Python, Consul starts with older settings")

    if saved != wanted or not os.path.exists(host.path(SAVED_COMPLETE)):
        yield Change(SUBJECT, f"copy Consul's files to {base}", execute)


def note(host: Host, path: str, text: str | None) -> Iterator[Change]:
    """Yield the change that writes a state file, or removes it (None); Consul does without it if that fails."""
    content = None if text is None else text.encode(errors="replace")
    found = changes.remove(host, SUBJECT, path) if content is None else changes.write(host, SUBJECT, path, content)
    return changes.optional(found)


def overwrite(host: Host, path: str, text: str) -> Change:
    """Return the change that writes into a file: systemd's path units do not notice a file that is replaced."""

    def execute() -> None:
        try:
            _write(host, path, text)
        except OSError as error:
            warn(f"{path} cannot be written and is unchanged: {error.strerror}")

    return Change(SUBJECT, f"write {path}", execute, path)


def _write(host: Host, path: str, text: str) -> None:
    os.makedirs(os.path.dirname(host.path(path)), exist_ok=True)
    with open(host.path(path), "w", encoding="ascii") as file:
        file.write(text)
