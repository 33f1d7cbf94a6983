"""Tell whether a container has the storage from which its application has served last.

Each directory gets a random mark in an extended attribute. The mark stays when a disk is resized or restored, and when
a replica deletes its files; a marker file would keep a database from initialising the directory. The directory is
reached through the container's process, because a disk that was mounted later is not the one that the container sees.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Any, NamedTuple

from host_program import state
from host_program.containers import data_paths
from host_program.containers.registrar import engine, keys
from host_program.settings import Host
from host_program.system.files import read_text, replace_file
from host_program.system.output import PROGRAM, Failure

ATTRIBUTE = f"user.{PROGRAM}"
# The age of new storage is judged by so many of its files.
SAMPLE = 1000
# A program may write before Docker has noted its start.
START_MARGIN_SECONDS = 1.0
Container = dict[str, Any]


class Served(NamedTuple):
    """The ``mark`` of storage, which is empty if it cannot have one. A copy has a file that is as new as ``since``."""

    mark: str
    since: int


def find_changed(host: Host, project: str, container: Container, *, may_write: bool) -> list[str]:
    """Return the storage of a running container that is neither the recorded one nor a copy of it.

    If it ``may_write``, it marks all storage, and records what is new or a copy.
    """
    before = _read(host, project)
    record, changed = dict(before), []
    for key, name, path in _find_directories(host, container):
        start = _earliest_write(container)
        mark = _read_mark(path) or (_write_mark(path, start) if may_write else "")
        if key in record and record[key].mark == mark:
            continue
        # What was written since the mark was made may be the work of a program that has found the place empty.
        marked_at = float(mark.partition(" ")[0] or start)
        if key in record and not _has_file_between(path, max(record[key].since, _built_at(host, container)), marked_at):
            changed.append(name)
        else:
            newest = max(islice(_modification_times(path), SAMPLE), default=start)
            record[key] = Served(mark, int(min(newest, start)))
    if may_write and record != before:
        _write(host, project, record)
    return changed


def forget_unused(host: Host, project: str, containers: Iterable[Container]) -> None:
    """Forget the storage that none of these containers has, so that a later version may begin with it again."""
    used = {_key_of(container, mount) for container in containers for mount in data_paths.of_container(container)}
    record = _read(host, project)
    if record.keys() - used:
        _write(host, project, {key: each for key, each in record.items() if key in used})


def _read(host: Host, project: str) -> dict[str, Served]:
    return {key: Served(*each) for key, each in state.STORAGE_MARKS(project).read_object(host).items()}


def _write(host: Host, project: str, record: dict[str, Served]) -> None:
    # A full disk must not take a name out of DNS.
    with contextlib.suppress(Failure):
        replace_file(host.path(state.STORAGE_MARKS(project)), json.dumps(record).encode(), mode=0o600)


def _key_of(container: Container, mount: dict[str, Any]) -> str:
    """Return what a mount is recorded by. An anonymous volume has another name once it was deleted."""
    source = data_paths.source_of(mount)
    return f"{keys.name_of(container)}:{mount['Destination']}" if data_paths.ANONYMOUS.fullmatch(source) else source


def _find_directories(host: Host, container: Container) -> Iterator[tuple[str, str, str]]:
    """Yield the key, the name in messages and the path of each directory in which a container keeps data on a disk."""
    process = host.path(f"/proc/{container['State'].get('Pid')}")
    in_memory = {line.split(" ")[4] for line in read_text(f"{process}/mountinfo").splitlines() if " - tmpfs " in line}
    for mount in data_paths.of_container(container):
        target, source = mount["Destination"], data_paths.source_of(mount)
        if target not in in_memory and os.path.isdir(path := f"{process}/root{target}"):
            name = f"the volume at {target}" if data_paths.ANONYMOUS.fullmatch(source) else data_paths.name_of(source)
            yield _key_of(container, mount), name, path


def _earliest_write(container: Container) -> float:
    """Return when the container can first have written. Docker knows only the last of several starts."""
    if container.get("RestartCount"):
        return time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    return engine.nanoseconds(keys.started_at(container)) / 1e9 - START_MARGIN_SECONDS


def _built_at(host: Host, container: Container) -> float:
    """Return when its image was built. Older files may be the image's own, with which Docker fills a new volume."""
    image = engine.look_up(host, f"/images/{container['Image']}/json") or {}
    return engine.nanoseconds(image.get("Created") or "") / 1e9


def _read_mark(path: str) -> str:
    try:
        mark = os.getxattr(path, ATTRIBUTE).decode()
        float(mark.partition(" ")[0])
    except (OSError, ValueError):
        return ""
    return mark


def _write_mark(path: str, moment: float) -> str:
    """Mark a directory, unless another process or host has just done so, and return its mark."""
    with contextlib.suppress(OSError):
        os.setxattr(path, ATTRIBUTE, f"{moment} {os.urandom(8).hex()}".encode(), os.XATTR_CREATE)
    return _read_mark(path)


def _has_file_between(path: str, begin: float, end: float) -> bool:
    return any(begin <= each < end for each in _modification_times(path))


def _modification_times(path: str) -> Iterator[float]:
    for parent, _, names in os.walk(path):
        for name in names:
            with contextlib.suppress(OSError):
                yield os.lstat(os.path.join(parent, name)).st_mtime
