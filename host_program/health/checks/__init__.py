"""Run the items of `check`; each is the function `check` of the module with its name."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from importlib import import_module
from typing import NamedTuple

from host_program.health.facts import Facts
from host_program.health.finding import BROKEN, OK, STATES, Finding, broken
from host_program.health.items import NAMES

CHECKS: dict[str, Callable[[Facts], Iterable[Finding]]] = {
    name: import_module(f"{__name__}.{name}").check for name in NAMES
}


class Line(NamedTuple):
    """A line of the report: an item and a finding."""

    item: str
    finding: Finding


# These items ask at our address, so they are broken if a firewall drops this host's own packets to it.
ASKING_AT_ADDRESS = {"consul", "api", "joined", "dns", "dnsmasq", "resolver"}


def walk(facts: Facts) -> tuple[Line, ...]:
    """Check every item; an item may have several lines, or none if it depends on a broken one."""
    lines = (Line(name, finding) for name, check in CHECKS.items() for finding in check(facts))
    if not facts.firewall.host.is_blocked:
        return tuple(lines)
    return tuple(
        Line(item, broken(finding.text, 'fix "address" first'))
        if item in ASKING_AT_ADDRESS and finding.state == BROKEN
        else Line(item, finding)
        for item, finding in lines
    )


def worst(lines: Iterable[Line]) -> str:
    """Return the worst state of all lines."""
    states = {line.finding.state for line in lines}
    return next(state for state in STATES if state in states or state == OK)
