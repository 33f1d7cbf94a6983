"""Ask before a command replaces or gives up data."""

from __future__ import annotations

import sys
from collections.abc import Callable

from host_program.system.output import Failure, report

YES = "--yes"


def by(arguments: list[str]) -> Callable[[str], None]:
    """Return a function that states a consequence, and raises Failure unless the user or ``--yes`` accepts it."""

    def confirm(consequence: str) -> None:
        report(consequence)
        if YES in arguments:
            return
        if not sys.stdin.isatty():
            raise Failure(f"nothing is changed; to confirm without a terminal, add {YES}")
        report('Type "yes" to continue:')
        if sys.stdin.readline().strip().lower() != "yes":
            raise Failure("nothing is changed")

    return confirm
