"""Read the interfaces, routes and IPv4 addresses of this host from `ip`."""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program.system.queries import ask

SECONDS = 20
# `ip -d -o link` joins the lines of an interface with backslashes; the third one begins with its kind.
LINK = re.compile(r"(\d+): ([^:@\s]+)(?:@([^:\s]+))?: <([^>]*)>([^\\]*)\\?([^\\]*)\\?\s*(\S*)")
MASTER = re.compile(r" master (\S+)")
DEVICE = re.compile(r" dev (\S+)")
DESTINATION = re.compile(r"[0-9a-f]*[.:][0-9a-f.:]*(/\d+)?")


class Interface(NamedTuple):
    """A network interface; others are named by their index, and 0 is none.

    ``link`` is the other end of a veth pair, or the interface below a VLAN or macvlan. With ``leads_away`` that one is
    in another network namespace.
    """

    name: str
    kind: str = ""
    master: int = 0
    link: int = 0
    leads_away: bool = False
    is_up: bool = True


class Route(NamedTuple):
    """A route through one interface; the destination is "default", a network, or an address."""

    destination: str
    device: str
    has_gateway: bool = False
    is_main: bool = True

    @property
    def is_ipv4(self) -> bool:
        """Whether the destination is an IPv4 network or address."""
        return "." in self.destination and ":" not in self.destination


class Network(NamedTuple):
    """The interfaces by their index, the routes, and (interface, address) for each interface that is up."""

    interfaces: dict[int, Interface]
    routes: tuple[Route, ...] = ()
    addresses: tuple[tuple[str, str], ...] = ()


def observe(*, with_ipv6_routes: bool = False) -> Network:
    """Read the network. Of IPv6 only the default routes are read, unless ``with_ipv6_routes``."""
    routes = _ip("-o -4 route show table all") + _ip("-o -6 route show" + ("" if with_ipv6_routes else " default"))
    addresses = (line.split() for line in _ip("-4 -o address show up"))
    return Network(
        interfaces=parse_interfaces(_ip("-d -o link show")),
        routes=parse_routes(routes),
        addresses=tuple((words[1], words[3].partition("/")[0]) for words in addresses if len(words) > 3),
    )


def parse_interfaces(lines: list[str]) -> dict[int, Interface]:
    """Return the interfaces in the lines of `ip -d -o link show`."""
    matches = [match for match in map(LINK.match, lines) if match]
    indexes = {match[2]: int(match[1]) for match in matches}
    interfaces = {}
    for match in matches:
        index, name, link, flags, first, second, kind = match.groups()
        master = MASTER.search(first)
        interfaces[int(index)] = Interface(
            name=name,
            kind=kind,
            master=indexes.get(master[1], 0) if master else 0,
            link=indexes.get(link, 0),
            # iproute2 prints the number of the other namespace (link-netnsid), or its name.
            leads_away=" link-netns" in second,
            is_up="UP" in flags.split(","),
        )
    return interfaces


def parse_routes(lines: list[str]) -> tuple[Route, ...]:
    """Return the routes in the lines of `ip -o route show`; one with several gateways counts for each interface."""
    routes = []
    for line in lines:
        destination = line.partition(" ")[0]
        if destination == "default" or DESTINATION.fullmatch(destination):
            routes += [
                Route(destination, name, " via " in line, " table " not in line) for name in DEVICE.findall(line)
            ]
    return tuple(routes)


def _ip(words: str) -> list[str]:
    # A table of routes that has none may not exist, which is an error.
    return ask("ip", *words.split(), seconds=SECONDS, may_refuse="route" in words).out.split("\n")
