"""Follow the connections between other hosts and this one through the kernel's settings and its firewalls."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Union

from host_program.consul.private_network import INNER
from host_program.firewall import sysctl
from host_program.firewall.trace import crossing, drops
from host_program.firewall.trace.crossing import End
from host_program.firewall.trace.openings import Openings
from host_program.firewall.trace.packet import Drop
from host_program.firewall.trace.tracked import Connection
from host_program.health.probes.obstacles import Effect, Obstacle, Port
from host_program.settings import Host
from host_program.system import sockets
from host_program.system.files import matching, read_text
from host_program.system.http import with_port
from host_program.system.process import have, run

# The limit for the ports, and about that for the connections, which keeps `check` fast on a large host.
TRACED_LIMIT = 100
CONTAINERS_BRIDGE = re.compile(r"docker0|br-[0-9a-f]{12}|(cni-)?podman\d+")
# A policy drops every port alike.
ANY_PORT = 443
Interface = Union[ipaddress.IPv4Interface, ipaddress.IPv6Interface]


def find_obstacles(host: Host, advertised: str, ports: Sequence[Port], members: Sequence[str]) -> tuple[Obstacle, ...]:
    """Return what keeps other hosts from the ports, and this host's containers from other hosts."""
    ports = list(dict.fromkeys(ports))[:TRACED_LIMIT]
    bridges = {path.split("/")[-3] for path in matching(host, "/sys/class/net/*/brif/*")}
    has_engine = have("docker") or have("podman")
    bridges = set(filter(CONTAINERS_BRIDGE.fullmatch, bridges)) if has_engine else set()
    if not ports and not bridges:
        return ()
    network = _Network(host, members, callers_limit=max(2, TRACED_LIMIT // (len(ports) or 1)))
    incoming = (obstacle for port in ports for obstacle in network.find_obstacles_to(port))
    outgoing = (obstacle for bridge in sorted(bridges) for obstacle in network.find_obstacles_from(bridge, advertised))
    return (*incoming, *outgoing)


def _parse(address: str) -> Interface | None:
    try:
        return ipaddress.ip_interface(address)
    except ValueError:
        return None


class _Network:
    """The host's addresses, and its routes and rules as far as they are needed."""

    def __init__(self, host: Host, members: Sequence[str], *, callers_limit: int) -> None:
        self._host = host
        rows = (line.split() for line in run("ip", "-o", "address", "show", "up").out.splitlines())
        self._addresses = [(row[1], parsed) for row in rows if len(row) > 3 and (parsed := _parse(row[3]))]
        self._own = {str(each.ip): (name, each) for name, each in self._addresses}
        others = (each for each in sorted(set(members)) if each not in self._own and not each.startswith("127."))
        self._members = list(filter(_parse, others))[:callers_limit]
        self._routes: dict[str, str] = {}
        self._openings: dict[bool, tuple[drops.Rules, Openings]] = {}

    def find_obstacles_to(self, port: Port) -> Iterator[Obstacle]:
        """Yield what stops the callers of a port at one of this host's own addresses."""
        subject = f"{port.name} at {with_port(port.address, port.number)}"
        if port.address not in self._own:
            reason, commands = sysctl.find_disabled_ipv6(self._host) if ":" in port.address else ("", [])
            if reason:
                yield Obstacle(Effect.SOME, subject, reason, tuple(commands))
            return
        name, own = self._own[port.address]
        if own.is_loopback or own.is_link_local or INNER.match(name):
            return
        callers = self._callers(own)
        stopped = {caller: list(self._trace(port, subject, caller, own)) for caller in callers}
        stopped = {caller: obstacles for caller, obstacles in stopped.items() if obstacles}
        is_partial = len(stopped) < len(callers)
        for obstacle in (each for obstacles in stopped.values() for each in obstacles):
            is_lesser = obstacle.effect is Effect.ALL and (is_partial or port.is_of_consul)
            effect = Effect.SOME if is_lesser else obstacle.effect
            yield obstacle._replace(effect=effect, callers=tuple(stopped) if is_partial else ())

    def find_obstacles_from(self, bridge: str, advertised: str) -> Iterator[Obstacle]:
        """Yield what stops all connections of a bridge's containers; a rule for some of them is meant to."""
        inner = next((each for name, each in self._addresses if name == bridge and each.version == 4), None)
        _, own = self._own.get(advertised, ("", None))
        if inner is None or own is None or own.version != 4 or own.is_loopback:
            return
        other = self._callers(own)[0]
        end = End(other, ANY_PORT, self._route(other, own))
        reason, commands = sysctl.find_forwarding_fault(self._host, (end.interface, bridge), is_ipv6=False)
        if reason:
            yield Obstacle(Effect.OUTGOING, bridge, reason, tuple(commands))
        rules, openings = self._firewall(is_ipv6=False)
        connection = Connection(str(inner.ip + 1), other, "tcp", ANY_PORT)
        for drop in crossing.find_forwarded_drops(rules, connection, bridge, end):
            if drop.is_certain and drop.rule.startswith("policy"):
                yield Obstacle(
                    Effect.OUTGOING, bridge, drops.describe_drop(drop), *openings.for_containers(drop, bridge)
                )

    def _callers(self, own: Interface) -> list[str]:
        """Return the other members of the cluster or, without any, a neighbour of the address."""
        members = [each for each in self._members if (":" in each) == (own.version == 6)]
        if members:
            return members
        # The first address of a network is often that of its router, which has rules of its own.
        last = own.network[-2] if own.network.num_addresses > 2 else own.ip + 1
        return [str(last - 1 if last == own.ip else last)]

    def _trace(self, port: Port, subject: str, caller: str, own: Interface) -> Iterator[Obstacle]:
        """Yield what stops one caller."""
        incoming = self._route(caller, own)
        connection = Connection(caller, port.address, port.protocol or "tcp", port.number)
        rules, _ = self._firewall(is_ipv6=connection.is_ipv6)
        end = crossing.find_translation(rules, connection, incoming)
        if end is None:
            connection = connection._replace(protocol=port.protocol or self._find_protocol(port.number))
            found = crossing.find_drops_to_host(rules, connection, incoming) if connection.protocol else iter(())
        elif end.address in self._own or not _parse(end.address):
            return
        else:
            end = end._replace(interface=self._route(end.address, own))
            interfaces = (incoming, end.interface)
            reason, commands = sysctl.find_forwarding_fault(self._host, interfaces, is_ipv6=connection.is_ipv6)
            if reason:
                yield Obstacle(Effect.ALL, subject, reason, tuple(commands))
            found = crossing.find_drops_to_container(rules, connection, incoming, end)
        # A host without a cluster does well to keep the internet out.
        if caller in self._members or not own.ip.is_global:
            yield from (self._of_drop(drop, subject, connection, own) for drop in found)

    def _of_drop(self, drop: Drop, subject: str, connection: Connection, own: Interface) -> Obstacle:
        caller = connection.source
        effect = Effect.ALL if caller in self._members else Effect.SOME
        # The neighbours in a public network are strangers.
        is_neighbour = ipaddress.ip_address(caller) in own.network and not own.ip.is_global
        admitted = connection._replace(source=str(own.network)) if is_neighbour else connection
        _, openings = self._firewall(is_ipv6=connection.is_ipv6)
        opening = openings.for_callers(drop, admitted, self._route(caller, own))
        return Obstacle(effect if drop.is_certain else Effect.UNKNOWN, subject, drops.describe_drop(drop), *opening)

    def _firewall(self, *, is_ipv6: bool) -> tuple[drops.Rules, Openings]:
        if is_ipv6 not in self._openings:
            rules = drops.read_rules(self._host, "ip6" if is_ipv6 else "ip")
            self._openings[is_ipv6] = rules, Openings(self._host, rules)
        return self._openings[is_ipv6]

    def _route(self, address: str, own: Interface) -> str:
        """Return the interface behind which an address is; without a route, the one that has our own address."""
        if address not in self._routes:
            parsed = ipaddress.ip_address(address)
            names = [name for name, each in self._addresses if parsed in each.network]
            if len(names) != 1:
                words = run("ip", f"-{parsed.version}", "-o", "route", "get", address).out.split()
                names = [words[words.index("dev") + 1] if "dev" in words[:-1] else self._own[str(own.ip)][0]]
            self._routes[address] = names[0]
        return self._routes[address]

    def _find_protocol(self, number: int) -> str:
        """Return the protocol with which a program listens at a port; empty if none does."""
        return "tcp" if number in self._tcp_ports else "udp" if number in self._udp_ports else ""

    @cached_property
    def _tcp_ports(self) -> set[int]:
        return {each.port for each in sockets.read(self._host.root)}

    @cached_property
    def _udp_ports(self) -> set[int]:
        text = "".join(read_text(self._host.path(f"/proc/net/{name}")) for name in ("udp", "udp6"))
        return {int(number, 16) for number in re.findall(r"(?m)^ *\d+: [0-9A-F]+:([0-9A-F]{4}) ", text)}
