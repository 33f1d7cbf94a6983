"""Follow a connection between another host and a port of this one, or a container, through the rules of firewalls.

A connection from the host itself would prove nothing: it arrives at the loopback interface, and is never forwarded.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from host_program.firewall.trace import drops, iptables_rules, nft_rules
from host_program.firewall.trace.drops import Rules
from host_program.firewall.trace.packet import DEPTH_LIMIT, INPUT, OUTPUT, PREROUTING, Drop, Packet
from host_program.firewall.trace.tracked import CALLERS_PORT, FORWARD, Connection, Tracked, Tracking, track


class End(NamedTuple):
    """An address and a port, and the interface behind which they are."""

    address: str
    port: int
    interface: str = ""


def find_translation(rules: Rules, connection: Connection, incoming: str) -> End | None:
    """Return where a rule of NAT sends the connection, as Docker's do for a published port; None if none applies."""
    packet = _arriving(PREROUTING, connection, incoming)
    for tables in rules.iptables.values():
        if "nat" in tables and (target := _follow_nat(tables["nat"], "PREROUTING", packet, 0)):
            # ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT
            address, _, port = target.rpartition(":") if "]" in target or target.count(":") == 1 else (target, "", "")
            return End(address.strip("[]"), int(port) if port.isdigit() else connection.port)
    found = nft_rules.find_translation(rules.nft, packet, drops.chains_of_iptables(rules))
    if isinstance(found, dict) and isinstance(found.get("addr"), str):
        return End(found["addr"], found["port"] if isinstance(found.get("port"), int) else connection.port)
    return None


def _follow_nat(table: iptables_rules.Table, chain: str, packet: Tracked, depth: int) -> str:
    """Return the destination of the first rule of DNAT that matches, in a chain or those that it jumps to."""
    for rule in table.rules.get(chain, ()) if depth < DEPTH_LIMIT else ():
        match, target, _ = iptables_rules.matches(rule.words, packet)
        if not match:
            continue
        if target in {"RETURN", "ACCEPT"}:
            break
        if target == "DNAT" and "--to-destination" in rule.words[:-1]:
            return rule.words[rule.words.index("--to-destination") + 1]
        if found := _follow_nat(table, target, packet, depth + 1):
            return found
    return ""


def find_drops_to_host(rules: Rules, connection: Connection, incoming: str) -> Iterator[Drop]:
    """Yield what drops a connection to a program in the host's own network, or its reply."""
    for hook in (PREROUTING, INPUT):
        yield from drops.find_drops(rules, _arriving(hook, connection, incoming))
    reply = Packet(OUTPUT, incoming, connection.address, connection.source, connection.protocol, CALLERS_PORT)
    tracking = Tracking(connection, outgoing=incoming, source_port=connection.port, is_reply=True)
    yield from drops.find_drops(rules, track(reply, tracking))


def find_drops_to_container(rules: Rules, connection: Connection, incoming: str, container: End) -> Iterator[Drop]:
    """Yield what drops a connection to a published port, or its reply."""
    yield from drops.find_drops(rules, _arriving(PREROUTING, connection, incoming))
    yield from find_forwarded_drops(rules, connection, incoming, container)


def find_forwarded_drops(rules: Rules, connection: Connection, incoming: str, end: End) -> Iterator[Drop]:
    """Yield what drops a connection that the host forwards from an interface to an end, or its reply."""
    is_translated = end.address != connection.address
    request = Packet(FORWARD, incoming, connection.source, end.address, connection.protocol, end.port)
    tracking = Tracking(connection, incoming, end.interface, is_translated=is_translated)
    yield from drops.find_drops(rules, track(request, tracking))
    reply = Packet(FORWARD, end.interface, end.address, connection.source, connection.protocol, CALLERS_PORT)
    tracking = Tracking(connection, end.interface, incoming, end.port, is_reply=True, is_translated=is_translated)
    yield from drops.find_drops(rules, track(reply, tracking))


def _arriving(hook: str, connection: Connection, incoming: str) -> Tracked:
    return track(Packet(hook, incoming, *connection), Tracking(connection, incoming, is_for_host=True))
