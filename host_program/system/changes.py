"""Describe a change of the host as a value, which `plan` prints and `apply` executes."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import NamedTuple

from host_program.system.files import Prefixed, read_bytes, replace_file
from host_program.system.output import Failure, say, warn
from host_program.system.process import run

# The exit code by which a command tells a shell script that Python has run and has reported a failure. After any other
# code than this and 0 the script falls back (python.sh).
REPORTED = 10


class Change(NamedTuple):
    """One step that brings the host to its wanted state.

    ``text`` is an imperative such as "write /run/..." or "restart dnsmasq". ``execute`` raises Failure or OSError.
    ``path`` is the file that it writes or removes, without the host's prefix. ``done`` is printed afterwards.
    """

    subject: str
    text: str
    execute: Callable[[], object]
    path: str = ""
    done: str = ""


def write(host: Prefixed, subject: str, path: str, content: bytes, *, mode: int | None = None) -> Iterator[Change]:
    """Yield the change that gives a file this content, unless it has it."""

    def execute() -> None:
        os.makedirs(os.path.dirname(host.path(path)), exist_ok=True)
        replace_file(host.path(path), content, mode=mode, name=path)

    if read_bytes(host.path(path)) != content:
        yield Change(subject, f"write {path}", execute, path)


def remove(host: Prefixed, subject: str, path: str) -> Iterator[Change]:
    """Yield the change that removes a file, if it exists."""

    def execute() -> None:
        if os.path.lexists(host.path(path)):
            os.unlink(host.path(path))

    if os.path.lexists(host.path(path)):
        yield Change(subject, f"remove {path}", execute, path)


def command(subject: str, text: str, *argv: str, seconds: float = 30) -> Change:
    """Return the change that runs a program, which must succeed."""

    def execute() -> None:
        result = run(*argv, seconds=seconds)
        if not result.is_ok:
            raise Failure(f"cannot {text}: {result.err.strip() or f'{argv[0]} exited with {result.code}'}")

    return Change(subject, text, execute)


def optional(changes: Iterable[Change]) -> Iterator[Change]:
    """Yield the changes so that they fail silently: a host must work while its /var is full or read-only."""

    def attempt(change: Change) -> None:
        with contextlib.suppress(Failure, OSError):
            change.execute()

    return (change._replace(execute=partial(attempt, change)) for change in changes)


def execute(changes: Iterable[Change]) -> bool:
    """Execute the changes in their order; report one that fails, and go on. Return whether all succeeded."""
    is_ok = True
    for change in changes:
        try:
            change.execute()
        except Failure as failure:  # noqa: PERF203 - each change starts a program or writes a file
            warn(str(failure))
            is_ok = False
        except OSError as error:
            warn(f"cannot {change.text}: {error.strerror or error}")
            is_ok = False
        else:
            if change.done:
                say(change.done)
    return is_ok
