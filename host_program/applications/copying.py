"""Write the commands that copy data to its new storage. The original stays, because something else may use it."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable
from shlex import quote
from typing import NamedTuple

from host_program.applications.spare import overlaps
from host_program.containers.data_paths import is_below
from host_program.system.files import SUFFIX


class Copy(NamedTuple):
    """A copy of the real path ``old`` to ``new``, which ``is_own`` if it is the application's.

    If a volume has yet to be created, ``new`` begins with its name, and ``options`` are those of that command.
    """

    new: str
    old: str
    is_own: bool
    options: str = ""


def commands(copies: Iterable[Copy], used: Collection[str]) -> list[str]:
    """Return the commands; none if they would be a guess, or replace what is ``used`` or not the application's."""
    needed: list[Copy] = []
    for each in sorted(set(copies)):
        if not any(_includes(earlier, each) for earlier in needed):
            needed.append(each)
    is_ambiguous = len({each.new for each in needed}) < len(needed)
    is_circular = any(overlaps(each.new, other.old) for each in needed for other in needed)
    if is_ambiguous or is_circular or not all(_is_replaceable(each, used) for each in needed):
        return []
    return [step for each in needed for step in _steps(each)]


def _includes(outer: Copy, inner: Copy) -> bool:
    return is_below(inner.old, outer.old) and inner.new == outer.new + inner.old.removeprefix(outer.old)


def _is_occupied(path: str) -> bool:
    return bool(os.listdir(path)) if os.path.isdir(path) else os.path.lexists(path)


def _is_replaceable(copy: Copy, used: Collection[str]) -> bool:
    if not (copy.new.startswith("/") and os.path.lexists(copy.new)):
        return True
    is_free = not (os.path.ismount(copy.new) or any(overlaps(copy.new, each) for each in used))
    return is_free and (copy.is_own or not _is_occupied(copy.new))


def _steps(copy: Copy) -> list[str]:
    """Copy under another name first, so that no service starts with a part of its data after the disk was full."""
    volume, slash, below = copy.new.partition("/")
    if volume:
        steps = [
            f"docker volume create {copy.options}{volume}",
            f"to=$(docker volume inspect --format {{{{.Mountpoint}}}} {volume}){slash and quote(slash + below)}",
        ]
    else:
        steps = [f"to={quote(copy.new)}"]
    partial = f'"$to{SUFFIX}copy"'
    backup = " --backup=numbered" if not volume and _is_occupied(copy.new) else ""
    return [
        *steps,
        *(['mkdir -p "${to%/*}"'] if below else []),
        f"rm -rf {partial}",
        f"cp -aT --reflink=auto {quote(copy.old)} {partial}",
        f'mv -T{backup} {partial} "$to"',
    ]
