"""Check the item "address": the address is on the package's interface, and on no other."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes.network import Network

if TYPE_CHECKING:
    from host_program.health.facts import Facts


def conflict(address: str, network: Network) -> Finding | None:
    """Return a finding if another program of this host uses the address, or a network that has it."""
    if not network.user:
        return None
    effect = "and would have no connections" if "may get it" in network.user else "which may stop working"
    return warn(
        f"{address} is used twice: {network.user}, {effect}",
        "give that network other addresses, or build the package with another link.address",
    )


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
    elif conflicting := conflict(address, facts.network):
        yield conflicting
    elif facts.firewall.host.is_blocked:
        yield broken(f"this host does not reach {address}: {facts.firewall.host.reason}", facts.firewall.host.remedy)
    else:
        yield ok(f"{address} is on {interface}")
