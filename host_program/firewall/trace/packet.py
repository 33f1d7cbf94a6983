"""A packet to our address, and what the rules of a firewall do with it; see iptables_rules and nft_rules."""

from __future__ import annotations

import ipaddress
from typing import NamedTuple, Optional

# Whether a rule matches the packet; None if that depends on something that this program does not know.
Match = Optional[bool]

INPUT, OUTPUT, PREROUTING = "input", "output", "prerouting"
# The name by which a firewall knows an address of this host.
LOCAL = "local"
# A chain cannot contain itself, so this limit is for a text that is not from the kernel.
DEPTH_LIMIT = 64


class Packet(NamedTuple):
    """The first packet of a new connection, at one of the kernel's hooks."""

    hook: str
    interface: str
    source: str
    destination: str
    protocol: str
    port: int


class Drop(NamedTuple):
    """A rule or policy that drops the packet.

    ``place`` is the hook's own chain, as the tool's commands name it; ``chain`` has the rule and may be another chain,
    to which that one jumps. ``is_certain`` is false if the rule also depends on something unknown.
    """

    tool: str
    hook: str
    place: tuple[str, ...]
    chain: str
    rule: str
    is_certain: bool = True


class Verdict(NamedTuple):
    """What a chain does with the packet: it is accepted, or dropped, or neither."""

    is_accepted: bool = False
    drop: Drop | None = None

    def outcome(self, policy: Drop | None, uncertain: Drop | None) -> Drop | None:
        """Return what drops the packet in a hook's own chain: a rule, else its policy, else an uncertain rule."""
        return None if self.is_accepted else self.drop or policy or uncertain


def both(first: Match, second: Match) -> Match:
    """Return whether both match."""
    if first is False or second is False:
        return False
    return None if first is None or second is None else True


def is_within(address: str, network: str) -> Match:
    """Return whether an address is in a network; None if the network is not one."""
    try:
        return ipaddress.ip_address(address) in ipaddress.ip_network(network, strict=False)
    except ValueError:
        return None


def is_named(interface: str, pattern: str, wildcard: str) -> bool:
    """Return whether an interface has this name, or begins with it if the pattern ends with the wildcard."""
    if pattern.endswith(wildcard):
        return interface.startswith(pattern[:-1])
    return interface == pattern
