"""Check the item "data": what a renamed or removed application has left behind; it is listed only if there is any."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.health.finding import Finding, warn
from host_program.health.probes import Facts


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each of them."""
    for each in facts.left_data:
        yield warn(each.text, each.remedy)
