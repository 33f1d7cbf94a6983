"""The result of one health check."""

from __future__ import annotations

from typing import NamedTuple

OK, WARN, BROKEN = "ok", "warn", "broken"
# A program that is not ready yet, or is about to end: neither is well, and neither is a fault.
STARTING, STOPPING = "starting", "stopping"
# From the worst to the best.
STATES = (BROKEN, STOPPING, STARTING, WARN, OK)
TIMED_OUT = "timed out"


class Finding(NamedTuple):
    """An item's state, its description, and the remedy if it is not ok."""

    state: str
    text: str
    remedy: str = ""


class CodedFinding(Finding):
    """A finding with one of codes.py, and the application that it is about. It remains a tuple of three."""

    code = ""
    application = ""


def coded(finding: Finding, code: str, application: str = "") -> CodedFinding:
    """Return the finding with what programs read in place of its text."""
    result = CodedFinding(*finding)
    result.code = code
    result.application = application
    return result


def with_code(finding: Finding) -> CodedFinding:
    """Return any finding as one that has a code, which may be empty."""
    return finding if isinstance(finding, CodedFinding) else coded(finding, "")


def ok(text: str) -> Finding:
    """Return the finding that an item works."""
    return Finding(OK, text)


def warn(text: str, remedy: str) -> Finding:
    """Return the finding that an item works with a fault, or could not be checked."""
    return Finding(WARN, text, remedy)


def starting(text: str) -> Finding:
    """Return the finding that an item is not ready yet."""
    return Finding(STARTING, text, "run the check again in a few seconds")


def stopping(text: str, remedy: str) -> Finding:
    """Return the finding that an item is about to end."""
    return Finding(STOPPING, text, remedy)


def broken(text: str, remedy: str) -> Finding:
    """Return the finding that an item does not work."""
    return Finding(BROKEN, text, remedy)


def timed_out(subject: str, unit: str = "") -> Finding:
    """Return the finding that an answer has not come in time; a busy program is the last that should be restarted."""
    log = f", and journalctl -u {unit}" if unit else ""
    return Finding(BROKEN, f"{subject} {TIMED_OUT}", f"run the check again; if that lasts, see the load (uptime){log}")


def is_timeout(finding: Finding) -> bool:
    """Return whether a finding is one of timed_out."""
    return finding.text.endswith(TIMED_OUT)
