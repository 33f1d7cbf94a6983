"""Decide which bridges belong to containers, and which lead out of the host. Nothing here reads the host."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from host_program.firewall.interfaces import Network

# The names that container engines give their bridges.
ENGINE_NAME = re.compile(
    r"docker0|docker_gwbridge|br-[0-9a-f]{12}|podman.*|cni0|nomad|(cni-podman|incusbr|lx[cd]br)\d.*"
)
# These engines give containers addresses that other hosts reach, or translate a port without a listener, so an agent
# in such a container cannot be recognized. Docker and Podman publish a port of this host for it.
ROUTING_ENGINE_NAME = re.compile(r"cni0|nomad|(incusbr|lx[cd]br).*")
# Their rules are always there, so that an engine that starts needs no change.
DEFAULT_BRIDGES = ("docker0", "docker_gwbridge", "podman*")
# A name with one of these characters cannot stand in a rule.
UNQUOTABLE = re.compile(r'["\\*]')
# No more interfaces than this are on top of each other.
DEPTH = 8
# To compare all routes of a router with each other would take too long.
ROUTE_LIMIT = 1000


class Bridge(NamedTuple):
    """A bridge, its ports that lead to containers, and whether it also leads out of the host."""

    name: str
    number: int
    ports: tuple[str, ...]
    leads_out: bool


class Names(NamedTuple):
    """The bridges that engines name in their files or networks: Docker and Podman, and all others."""

    publishing: frozenset[str] = frozenset()
    routing: frozenset[str] = frozenset()


class Bridges(NamedTuple):
    """The interfaces of a host, sorted by what the guard does with them."""

    # Bridges of container engines, without DEFAULT_BRIDGES, and those of them whose engine publishes no ports.
    admitted: tuple[str, ...] = ()
    routed: tuple[str, ...] = ()
    # Blocked: bridges of engines that lead out of the host, and bridges with containers that no engine names.
    # None of them is in BRIDGES.
    refused: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    # Bridges that BRIDGES names and that do not lead out.
    allowed: tuple[str, ...] = ()
    # Bridges and veth interfaces that lead out of the host.
    outward: tuple[str, ...] = ()
    # (bridge, network) for the admitted ones, unless a route leads into a part of the network on another way.
    networks: tuple[tuple[str, str], ...] = ()
    # The addresses at which containers find this host.
    gateways: tuple[str, ...] = ()


def matches(name: str, patterns: Iterable[str]) -> bool:
    """Return whether a name is one of the patterns of BRIDGES; as in nft, only a final * is a wildcard."""
    return any(name.startswith(each[:-1]) if each.endswith("*") else name == each for each in patterns)


def survey(network: Network, own: str) -> tuple[list[Bridge], list[str]]:
    """Return the bridges but our own interface, and the veth interfaces behind which is more than a container.

    A bridge leads out of the host if it has the default route, a port that is not a veth interface, or a veth pair to
    another bridge of this host.
    """
    interfaces = network.interfaces
    defaults = {route.device for route in network.routes if route.destination == "default" and route.is_main}
    with_gateway = defaults | {route.device for route in network.routes if route.has_gateway}
    out = {index for index, each in interfaces.items() if each.name in defaults}
    joined = _joined(network)
    ports: dict[int, list[str]] = {index: [] for index, each in interfaces.items() if each.kind == "bridge"}
    outward = []
    for each in interfaces.values():
        # While an engine creates a container, both ends of its pair are in this namespace, and one is down.
        peer = 0 if each.leads_away else each.link
        if each.master not in ports:
            if each.kind == "veth" and (each.name in with_gateway or (each.is_up and peer in joined)):
                outward.append(each.name)
        elif each.kind != "veth" or peer in joined or peer in out:
            out.add(each.master)
        elif each.leads_away:
            ports[each.master].append(each.name)
    bridges = [Bridge(interfaces[at].name, at, tuple(sorted(names)), at in out) for at, names in ports.items()]
    return (
        sorted(each for each in bridges if each.name != own and not UNQUOTABLE.search(each.name)),
        sorted(name for name in outward if not UNQUOTABLE.search(name)),
    )


def classify(network: Network, names: Names, *, own: str, patterns: tuple[str, ...]) -> Bridges:
    """Sort the bridges; ``own`` is our interface, and ``patterns`` are those of BRIDGES."""
    bridges, outward = survey(network, own)
    known = [each for each in bridges if ENGINE_NAME.fullmatch(each.name)]
    others = [each for each in bridges if each not in known]
    # An engine gives its bridge an address. The bridge then counts before its first container and after its last one.
    in_use = {name for name, _ in network.addresses} | {each.name for each in others if each.ports or each.leads_out}
    named = [each for each in others if each.name in in_use & (names.publishing | names.routing)]
    inside = [each.name for each in known + named if not each.leads_out]
    admitted = [name for name in inside if not matches(name, DEFAULT_BRIDGES)]
    allowed = [each.name for each in bridges if not each.leads_out and matches(each.name, patterns)]
    unknown = [each.name for each in others if each not in named and each.ports and not each.leads_out]
    refused = [each.name for each in known + named if each.leads_out]
    return Bridges(
        admitted=tuple(admitted),
        routed=tuple(name for name in admitted if not _publishes_ports(name, names)),
        refused=tuple(name for name in refused if not matches(name, patterns)),
        unknown=tuple(name for name in unknown if name not in allowed),
        allowed=tuple(allowed),
        outward=(*outward, *(each.name for each in bridges if each.leads_out)),
        networks=_networks(network, {name for name in inside if not name.startswith("podman")}),
        gateways=tuple(address for name, address in network.addresses if name in {*inside, *allowed, *unknown}),
    )


def as_number(address: str) -> int:
    """Return an IPv4 address as a number."""
    return int.from_bytes(bytes(map(int, address.split("."))), "big")


def _publishes_ports(name: str, names: Names) -> bool:
    return not ROUTING_ENGINE_NAME.fullmatch(name) and (name in names.publishing or bool(ENGINE_NAME.fullmatch(name)))


def _joined(network: Network) -> set[int]:
    """Return the interfaces that are ports of another one, by themselves or by a VLAN or macvlan above them."""
    joined = set()
    for start, port in network.interfaces.items():
        index = start if port.master else 0
        for _ in range(DEPTH):
            each = network.interfaces.get(index)
            if each is None:
                break
            joined.add(index)
            index = 0 if each.kind == "veth" or each.leads_away else each.link
    return joined


def _networks(network: Network, bridges: set[str]) -> tuple[tuple[str, str], ...]:
    routes = [route for route in network.routes if route.is_ipv4]
    if len(routes) >= ROUTE_LIMIT:
        return ()
    spans = [(route, _span(route.destination)) for route in routes]
    found = {
        (route.device, route.destination)
        for route, span in spans
        if route.device in bridges
        and "/" in route.destination
        and not any(other.device != route.device and part[0] in span and part[-1] in span for other, part in spans)
    }
    return tuple(sorted(found))


def _span(destination: str) -> range:
    address, _, length = destination.partition("/")
    first = as_number(address)
    return range(first, first + 2 ** (32 - int(length or 32)))
