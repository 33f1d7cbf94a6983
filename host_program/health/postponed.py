"""Name the codes in `check --json` of steps that a firewall has made the host postpone; `apply` tries them again."""

from __future__ import annotations

from host_program.firewall.trace.result import Firewall
from host_program.health.finding import Finding

# The step still waits for the administrator, or a deploy can finish it by now.
POSTPONED, DUE = "postponed", "postponed-due"


def mark(finding: Finding, firewall: Firewall) -> Finding:
    """Return the finding about such a step with its code."""
    return finding._replace(code=POSTPONED if firewall.host.is_blocked or firewall.containers.is_blocked else DUE)
