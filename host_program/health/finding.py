"""The result of one health check."""

from __future__ import annotations

from typing import NamedTuple

OK, WARN, BROKEN = "ok", "warn", "broken"
# A program that is not ready yet, or is about to end: neither is well, and neither is a fault.
STARTING, STOPPING = "starting", "stopping"
# From the worst to the best.
STATES = (BROKEN, STOPPING, STARTING, WARN, OK)
# Those of monitoring plugins.
EXIT_CODES = {OK: 0, WARN: 1, STARTING: 1, STOPPING: 1, BROKEN: 2}
TIMED_OUT = "timed out"


class Finding(NamedTuple):
    """An item's state, its description, and the remedy if it is not ok.

    Programs read the ``code``, one of codes.py, and the ``application`` that it is about in place of the text.
    """

    state: str
    text: str
    remedy: str = ""
    code: str = ""
    application: str = ""


def ok(text: str, code: str = "") -> Finding:
    """Return the finding that an item works."""
    return Finding(OK, text, code=code)


def warn(text: str, remedy: str, code: str = "") -> Finding:
    """Return the finding that an item works with a fault, or could not be checked."""
    return Finding(WARN, text, remedy, code)


def needs_root(action: str = "check this") -> Finding:
    """Return the finding that this user may not do what an item needs."""
    return warn(f"only root can {action}", "sudo consul-docker-host check")


def starting(text: str, code: str = "") -> Finding:
    """Return the finding that an item is not ready yet."""
    return Finding(STARTING, text, "run the check again in a few seconds", code)


def stopping(text: str, remedy: str) -> Finding:
    """Return the finding that an item is about to end."""
    return Finding(STOPPING, text, remedy)


def broken(text: str, remedy: str, code: str = "") -> Finding:
    """Return the finding that an item does not work."""
    return Finding(BROKEN, text, remedy, code)


def timed_out(subject: str, unit: str = "") -> Finding:
    """Return the finding that an answer has not come in time; a busy program is the last that should be restarted."""
    log = f", and journalctl -u {unit}" if unit else ""
    return Finding(BROKEN, f"{subject} {TIMED_OUT}", f"run the check again; if that lasts, see the load (uptime){log}")


def is_timeout(finding: Finding) -> bool:
    """Return whether a finding is one of timed_out."""
    return finding.text.endswith(TIMED_OUT)
