"""Check the item "services": other hosts reach the services; it is listed only if one is blocked or not in DNS."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes import Facts
from host_program.health.probes.obstacles import Effect, Obstacle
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
    for name, reason in facts.services.hidden:
        yield ok(f"{name} is not in DNS: {reason}" if name else f"no service of this host is in DNS: {reason}")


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
