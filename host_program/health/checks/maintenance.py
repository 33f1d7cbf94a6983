"""Check the item "maintenance": what is kept out of DNS on purpose; it is listed only if something is."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.consul.admin import maintenance
from host_program.health.facts import Facts
from host_program.health.finding import Finding, warn
from host_program.system.output import PROGRAM, shorten


def check(facts: Facts) -> Iterator[Finding]:
    """Report what `drain` has taken out of DNS, and what others have."""
    found = facts.node.maintenance
    if drained := [each.subject for each in found if each.is_ours]:
        yield warn(f"drained, so not in DNS: {shorten(' '.join(drained))}", f"when the work is done: {PROGRAM} undrain")
    if others := [each for each in found if not each.is_ours]:
        first = others[0]
        token = facts.host.values[maintenance.token_key(first.service)]
        options = [*(["-service=ID"] if first.service else []), *([f"-token-file={token}"] if token else [])]
        yield warn(
            f"in maintenance, so not in DNS: {shorten(' '.join(each.subject for each in others))}"
            f" ({shorten(first.reason)})",
            f"ask who set it; to end it: {' '.join(['consul maint -disable', *options])}",
        )
