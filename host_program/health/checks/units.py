"""Check the item "units": the overlay's systemd units; it is listed only if one has failed or keeps restarting."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.health.finding import Finding, broken
from host_program.health.probes import Facts


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each such unit."""
    for unit, log in facts.failed_units:
        name = unit.name
        if unit.is_missing:
            yield broken(f"{name}: is wanted, but does not exist", "correct Wants= in the overlay, or add the unit")
        else:
            state = "has failed" if unit.active == "failed" else "keeps restarting"
            text = f"{name}: {'cannot be loaded' if unit.is_unusable else state}{f'; its log: {log}' if log else ''}"
            yield broken(
                text, f"journalctl -u {name}; after a fix: systemctl reset-failed {name} && systemctl start {name}"
            )
