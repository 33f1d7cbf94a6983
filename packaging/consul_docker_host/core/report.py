"""Report a task's progress: a moving status on a terminal, plain lines elsewhere."""

import contextlib
import json
import sys
import textwrap
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, TextIO

lazy from rich.console import Console

SLOW_SECONDS = 1.0
BEAT_SECONDS = 60.0
COLUMNS = 100


def is_terminal() -> bool:
    """Return whether standard output is a terminal."""
    return sys.stdout.isatty()


def say(line: str) -> None:
    """Print one line without buffering, also into a pipe."""
    print(line, flush=True)


def warn(line: str) -> None:
    """Print a warning on standard error."""
    print(f"warning: {line}", file=sys.stderr, flush=True)


def fitted(text: str) -> str:
    """Return a text whose long lines are broken at spaces, and go on with a further indent."""

    def broken(line: str) -> str:
        indent = " " * (len(line) - len(line.lstrip()) + 2)
        return textwrap.fill(line, COLUMNS, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)

    return "\n".join(line if len(line) <= COLUMNS else broken(line) for line in text.split("\n"))


def warn_fitted(text: str) -> None:
    """Print a warning that fits a terminal."""
    print(fitted(f"warning: {text}"), file=sys.stderr, flush=True)


def reporting(work: Callable[[], Mapping[str, Any]], *, as_json: bool) -> None:
    """Do some work that returns a report; with ``as_json``, standard output gets the report and nothing else.

    What people read goes to the standard error then, and work that fails reports nothing.
    """
    with contextlib.redirect_stdout(sys.stderr) if as_json else contextlib.nullcontext():
        report = work()
    if as_json:
        say(json.dumps(report, indent=2))


@contextlib.contextmanager
def stage(name: str) -> Iterator[None]:
    """Show a stage that runs for more than a second, and then how long it took.

    A terminal shows a moving status. A log gets the name if the stage is slow, and the time so far every minute.
    """
    begin = time.monotonic()
    if is_terminal():
        with Console().status(name):
            yield
    else:
        ended = threading.Event()
        # The caller may redirect its output, and the notices have to go there as well.
        notices = threading.Thread(target=_notices, args=(name, ended, sys.stdout), daemon=True)
        notices.start()
        try:
            yield
        finally:
            ended.set()
            notices.join()
    seconds = time.monotonic() - begin
    if seconds >= SLOW_SECONDS:
        say(f"{name}: {seconds:.1f} s")


def _notices(name: str, ended: threading.Event, file: TextIO) -> None:
    """Print the lines of a stage until it has ended."""
    if ended.wait(SLOW_SECONDS):
        return
    print(f"{name} ...", file=file, flush=True)
    seconds = 0.0
    while not ended.wait(BEAT_SECONDS):
        seconds += BEAT_SECONDS
        print(f"{name} ... {seconds:.0f} s", file=file, flush=True)


def table(headers: Sequence[str], rows: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """Return the headers and the rows as aligned lines; the last column is not padded."""
    widths = [max(len(row[column]) for row in (headers, *rows)) for column in range(len(headers) - 1)]

    def line(row: Sequence[str]) -> str:
        cells = [cell.ljust(width) for cell, width in zip(row, widths, strict=False)]
        return "  ".join([*cells, row[-1]])

    return tuple(line(row) for row in (headers, *rows))
