"""Name a rotation that this host has missed, in place of the remedies for its symptoms."""

from __future__ import annotations

from host_program.health import codes
from host_program.health.checks import Line, reasons
from host_program.health.finding import OK, broken, coded, starting
from host_program.health.probes import Facts

# These items cannot work without the cluster's gossip key and tokens.
DEPENDENT = {"api", "backup", "dns", "dnsmasq", "registrator", "services", "container"}
# These would describe the cluster as this host sees it, with servers that are down although they work.
MISLEADING = {"joined", "servers"}


def explain(facts: Facts, lines: tuple[Line, ...]) -> tuple[Line, ...]:
    """Return the lines; after a missed rotation the item "consul" names it, and dependent items refer to that."""
    isolation = facts.isolation
    if isolation.is_token_retired and _may_be_catching_up(facts):
        return tuple(dict.fromkeys(map(_ask_to_wait, lines)))
    if isolation.is_token_retired:
        sign = "the servers refuse its token"
    elif isolation.other_key:
        sign = f"{isolation.other_key} has a leader, and another gossip key"
    else:
        return lines
    finding = broken(f"{codes.MISSED_ROTATION_TEXT}, or was expelled: {sign}", reasons.new_token(facts.host))
    cause = Line("consul", coded(finding, codes.MISSED_ROTATION))
    kept = (line for line in lines if line.item not in MISLEADING)
    return tuple(dict.fromkeys(cause if line.item == "consul" else _refer_to_cause(line) for line in kept))


def _may_be_catching_up(facts: Facts) -> bool:
    """Return whether this is a server that has just started, which knows its leader up to 10 s before its tokens."""
    member = facts.host.member
    return member is not None and member.is_server and facts.consul_unit.is_starting


def _ask_to_wait(line: Line) -> Line:
    if line.item == "consul":
        return Line(line.item, starting("has just started, and does not know its token yet"))
    if line.item not in DEPENDENT or line.finding.state == OK:
        return line
    return Line(line.item, starting(line.finding.text))


def _refer_to_cause(line: Line) -> Line:
    if line.item not in DEPENDENT or line.finding.state == OK:
        return line
    return Line(line.item, line.finding._replace(remedy='fix "consul" first'))
