"""Check the item "services": other hosts reach the services; listed only if one is blocked, dead or not in DNS."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes.obstacles import Effect, Obstacle
from host_program.health.probes.services import SHOWN_CHECKS
from host_program.system.output import shorten


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each effect of the obstacles, and one for each service that a check keeps out of DNS."""
    reported: set[str] = set()
    for effect in Effect:
        # A remedy that an earlier line has is not repeated.
        obstacles = [each for each in facts.services.obstacles if each.effect is effect]
        obstacles = [each for each in obstacles if not reported.issuperset(each.commands)]
        if obstacles:
            yield _report(effect, obstacles, reported)
            reported.update(command for each in obstacles for command in each.commands)
    yield from islice(_dead(facts), SHOWN_CHECKS)
    for name, reason in facts.services.hidden:
        yield ok(f"{name} is not in DNS: {reason}" if name else f"no service of this host is in DNS: {reason}")


def _dead(facts: Facts) -> Iterator[Finding]:
    """Yield a finding for each name at which nothing listens; the item "application" reports those of applications."""
    applications = {each.name for each in facts.applications}
    for container, service in facts.published.closed if facts.published else ():
        if service.meta.get("docker-project") not in applications and not service.is_carrier:
            yield warn(
                f"{shorten(service.name)} is in DNS, but the container {container} {service.closed}",
                f"let its program listen at 0.0.0.0:{service.tcp_port}, or publish the port at which it listens; "
                f"if the port is unused, recreate the container with SERVICE_{service.tcp_port}_IGNORE=1",
            )


def _report(effect: Effect, obstacles: Sequence[Obstacle], reported: set[str]) -> Finding:
    subjects = shorten(_join(", ", (each.subject for each in obstacles)))
    reasons = _join(" and ", (each.reason for each in obstacles))
    remedy = _join(" && ", (command for each in obstacles for command in each.commands if command not in reported))
    if saved := _join(" and ", (each.saved for each in obstacles)):
        remedy += f"; and the same in {saved}"
    if effect is Effect.OUTGOING:
        return warn(f"containers on {subjects} cannot reach other hosts: {reasons}", remedy)
    if effect is Effect.UNKNOWN:
        unless = "unless an earlier rule admits them, whose condition this check cannot evaluate"
        return warn(f"other hosts may not reach {subjects}: {reasons}, {unless}", remedy)
    is_partial = all(each.callers for each in obstacles)
    callers = shorten(_join(" ", (caller for each in obstacles for caller in each.callers)))
    text = f"{callers if is_partial else 'other hosts'} cannot reach {subjects}: {reasons}"
    return broken(text, remedy) if effect is Effect.ALL else warn(text, remedy)


def _join(separator: str, texts: Iterable[str]) -> str:
    return separator.join(dict.fromkeys(filter(None, texts)))
