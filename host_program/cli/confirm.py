"""Ask before a command replaces or gives up data."""

from __future__ import annotations

import sys

from host_program.system.output import Failure, report


def confirm(consequence: str, *, assume_yes: bool) -> None:
    """State a consequence, and raise Failure unless the user accepts it."""
    report(consequence)
    if assume_yes:
        return
    if not sys.stdin.isatty():
        raise Failure("nothing is changed; to confirm without a terminal, add --yes")
    report('Type "yes" to continue:')
    if sys.stdin.readline().strip().lower() != "yes":
        raise Failure("nothing is changed")
