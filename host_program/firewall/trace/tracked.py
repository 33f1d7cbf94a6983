"""A packet between this host and another one, with what the kernel's routing and connection tracking know of it."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from host_program.firewall.trace.packet import LOCAL, Drop, Match, Packet, is_named, is_within

FORWARD = "forward"
# Callers take their own port from the kernel's ephemeral range.
CALLERS_PORT = 40000


class Connection(NamedTuple):
    """A connection as its caller has opened it, before any translation of addresses."""

    source: str
    address: str
    protocol: str
    port: int

    @property
    def is_ipv6(self) -> bool:
        """Whether its addresses are those of IPv6."""
        return ":" in self.address


class Tracking(NamedTuple):
    """A packet's connection, and its interfaces; the name is empty where the hook knows none."""

    connection: Connection
    incoming: str = ""
    outgoing: str = ""
    source_port: int = CALLERS_PORT
    is_reply: bool = False
    is_translated: bool = False
    is_for_host: bool = False


class Tracked(Packet):
    """A packet with its tracking. Only a rule that certainly matches counts as dropping it."""

    tracking: Tracking


def track(packet: Packet, tracking: Tracking) -> Tracked:
    """Return the packet with its tracking."""
    tracked = Tracked(*packet)
    tracked.tracking = tracking
    return tracked


def weigh(drop: Drop | None, *, may_pass: bool) -> Drop | None:
    """Return the drop, which is uncertain if an earlier rule with an unknown condition may let the packet pass."""
    return drop._replace(is_certain=not may_pass) if drop else None


def match_option(option: str, rest: Iterator[str], packet: Tracked) -> Match:
    """Return whether an option of iptables matches the packet: iptables-extensions(8)."""
    if option == "-f":
        return False
    matching = _OPTIONS.get(option)
    if option == "--tcp-flags":
        examined, wanted = (set(next(rest, "").split(",")) for _ in range(2))
        return examined.intersection({"SYN", "ACK"} if packet.tracking.is_reply else {"SYN"}) == wanted - {"NONE"}
    # The values of an unknown option follow as further unknown words.
    return matching(packet, next(rest, "")) if matching else None


def _has_state(packet: Tracked, names: str) -> bool:
    tracking = packet.tracking
    states = {"ESTABLISHED" if tracking.is_reply else "NEW", "DNAT" if tracking.is_translated else ""}
    return not states.isdisjoint(names.split(","))


def _has_port(port: int, ranges: str) -> Match:
    try:
        bounds = [[int(number) for number in each.split(":")] for each in ranges.split(",")]
    except ValueError:
        return None
    return any(each[0] <= port <= each[-1] for each in bounds)


def _is_in_range(address: str, text: str) -> Match:
    try:
        first, last = (int(ipaddress.ip_address(each)) for each in text.split("-"))
    except ValueError:
        return None
    return first <= int(ipaddress.ip_address(address)) <= last


def _is_in(address: str, network: str) -> Match:
    """Compare a single address as text, because Docker has a rule for that of each container."""
    return network == f"{address}/32" if network.endswith("/32") and ":" not in network else is_within(address, network)


_OPTIONS: dict[str, Callable[[Tracked, str], Match]] = {
    "-s": lambda packet, value: _is_in(packet.source, value),
    "-d": lambda packet, value: _is_in(packet.destination, value),
    "-i": lambda packet, value: is_named(packet.tracking.incoming, value, "+"),
    "-o": lambda packet, value: is_named(packet.tracking.outgoing, value, "+"),
    "-p": lambda packet, value: value in {packet.protocol, "all"},
    "--src-range": lambda packet, value: _is_in_range(packet.source, value),
    "--dst-range": lambda packet, value: _is_in_range(packet.destination, value),
    "--dport": lambda packet, value: _has_port(packet.port, value),
    "--dports": lambda packet, value: _has_port(packet.port, value),
    "--sport": lambda packet, value: _has_port(packet.tracking.source_port, value),
    "--sports": lambda packet, value: _has_port(packet.tracking.source_port, value),
    "--state": _has_state,
    "--ctstate": _has_state,
    "--ctdir": lambda packet, value: (value == "REPLY") == packet.tracking.is_reply,
    "--ctorigsrc": lambda packet, value: is_within(packet.tracking.connection.source, value),
    "--ctorigdst": lambda packet, value: is_within(packet.tracking.connection.address, value),
    "--ctorigdstport": lambda packet, value: _has_port(packet.tracking.connection.port, value),
    "--dst-type": lambda packet, value: ("LOCAL" if packet.tracking.is_for_host else "UNICAST") in value.split(","),
    "--pkt-type": lambda _, value: value == "unicast",
    # One connection stays below every rate limit.
    "--limit": lambda *_: True,
    "--limit-burst": lambda *_: True,
}


def nft_value(expression: str, operand: Any, packet: Tracked) -> str | int | None:
    """Return the packet's value for an expression of nftables; None if it is not known."""
    tracking, connection = packet.tracking, packet.tracking.connection
    if not isinstance(operand, dict):
        # Such as: tcp flags & (fin | syn | rst | ack)
        is_of_flags = expression == "&" and "'field': 'flags'" in str(operand) and "syn" in str(operand)
        return "syn" if is_of_flags and not tracking.is_reply else None
    family = "ip6" if connection.is_ipv6 else "ip"
    values: dict[str, str | int] = {}
    if expression == "meta":
        values = {"l4proto": packet.protocol, "protocol": family, "pkttype": "host"}
        values |= {"nfproto": "ipv6" if connection.is_ipv6 else "ipv4"}
        values |= dict.fromkeys(("iif", "iifname"), tracking.incoming)
        values |= dict.fromkeys(("oif", "oifname"), tracking.outgoing)
    elif expression == "ct" and operand.get("dir") == "original":
        values = {f"{family} saddr": connection.source, f"{family} daddr": connection.address}
        values |= {"proto-dst": connection.port, "protocol": connection.protocol}
    elif expression == "ct":
        values = {"state": "established" if tracking.is_reply else "new"}
        values |= {"status": "dnat" if tracking.is_translated else ""}
    elif expression == "fib" and operand.get("flags") in ("daddr", ["daddr"]):
        values = {"type": LOCAL if tracking.is_for_host else "unicast"}
    elif expression == "payload":
        values = {"saddr": packet.source, "daddr": packet.destination}
        values |= {"protocol": packet.protocol, "nexthdr": packet.protocol}
        values |= {"sport": tracking.source_port, "dport": packet.port}
        values |= {} if tracking.is_reply else {"flags": "syn"}
    return values.get(str(operand.get("key") or operand.get("field") or operand.get("result")))


def lacks_header(left: Any, packet: Tracked) -> bool:
    """Return whether an expression of nftables is about a header that the packet does not have."""
    payload = left.get("payload") if isinstance(left, dict) else None
    header = payload.get("protocol") if isinstance(payload, dict) else None
    other_family = "ip" if packet.tracking.connection.is_ipv6 else "ip6"
    return header in {other_family, "icmp", "icmpv6", "igmp", "arp", "esp", "ah"}
