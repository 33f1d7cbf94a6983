"""Run the items of `check`; each is the function `check` of the module with its name."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from importlib import import_module
from typing import NamedTuple

from host_program.health.finding import BROKEN, OK, STATES, Finding
from host_program.health.items import NAMES
from host_program.health.probes import Facts

LINKS: dict[str, Callable[[Facts], Iterable[Finding]]] = {
    name: import_module(f"{__name__}.{name}").check for name in NAMES
}


class Line(NamedTuple):
    """A line of the report: a link and a finding."""

    link: str
    finding: Finding


# These links ask at our address, so they are broken if a firewall drops this host's own packets to it.
ASKING_AT_ADDRESS = {"consul", "api", "joined", "dns", "dnsmasq", "resolver"}


def walk(facts: Facts) -> tuple[Line, ...]:
    """Check every link; a link may have several lines, or none if it depends on a broken one."""
    lines = (Line(name, finding) for name, check in LINKS.items() for finding in check(facts))
    if not facts.firewall.host.is_blocked:
        return tuple(lines)
    return tuple(
        Line(link, finding._replace(remedy='fix "address" first'))
        if link in ASKING_AT_ADDRESS and finding.state == BROKEN
        else Line(link, finding)
        for link, finding in lines
    )


def worst(lines: Iterable[Line]) -> str:
    """Return the worst state of all lines."""
    states = {line.finding.state for line in lines}
    return next(state for state in STATES if state in states or state == OK)
