"""Check the host, and look again before a slow answer is reported as a fault."""

from __future__ import annotations

import time

from host_program.health import logged, missed_rotation
from host_program.health.checks import Line, walk
from host_program.health.finding import BROKEN, OK, is_timeout, timed_out
from host_program.health.probes import Facts, gather
from host_program.settings import Host
from host_program.system import process

# A Consul that has just started is passed on by dnsmasq within this time.
PAUSE = 0.5
# The items that take a program's silence for a fault, by the program.
ITEMS = {
    "systemctl": ("consul", "dnsmasq", "docker", "registrator"),
    "ip": ("link", "address", "guard"),
    "nft": ("guard",),
    "dnsmasq": ("dnsmasq",),
    "getent": ("resolver",),
}


def examine(host: Host) -> tuple[Facts, tuple[Line, ...]]:
    """Return the facts and the report; those of a second look if the first has a timeout, or would advise a restart."""
    facts, lines = _probe(host)
    if any(is_timeout(each) or (each.state == BROKEN and "systemctl restart" in each.remedy) for _, each in lines):
        time.sleep(0 if host.root else PAUSE)
        facts, lines = _probe(host)
    return facts, logged.explain(facts, lines)


def _probe(host: Host) -> tuple[Facts, tuple[Line, ...]]:
    process.timed_out.clear()
    facts = gather(host)
    late = {item: program for program in sorted(process.timed_out) for item in ITEMS.get(program, ())}
    lines = (
        Line(item, timed_out(f"cannot be checked: {late[item]}")._replace(state=finding.state))
        if item in late and finding.state != OK
        else Line(item, finding)
        for item, finding in missed_rotation.explain(facts, walk(facts))
    )
    return facts, tuple(dict.fromkeys(lines))
