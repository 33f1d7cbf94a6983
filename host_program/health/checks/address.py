"""Check the item "address": the address is on the package's interface, and on no other."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes.network import find_conflict


def check(facts: Facts) -> Iterator[Finding]:
    """Check which interfaces have it, because Calico and AWS's VPC CNI use the same address."""
    interface, address = facts.host.built_in.interface, facts.host.built_in.address
    others = [name for name in facts.network.holders if name != interface]
    if interface not in facts.network.holders:
        elsewhere = f", but on {' '.join(others)}" if others else ""
        yield broken(f"{address} is not on {interface}{elsewhere}", "systemctl restart consul-docker-host-link")
    elif others:
        yield warn(
            f"{address} is also on {' '.join(others)}: another program uses it",
            f"ip address delete {address}/32 dev {others[0]}; if a program needs it there, "
            "build the package with another link.address",
        )
    elif conflicting := find_conflict(address, facts.network):
        yield conflicting
    elif facts.firewall.host.is_blocked:
        yield broken(f"this host does not reach {address}: {facts.firewall.host.reason}", facts.firewall.host.remedy)
    else:
        yield ok(f"{address} is on {interface}")
