"""Find out which other programs listen at port 53 of this host, or will when they have started."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from host_program import state
from host_program.dns import files
from host_program.settings import Host
from host_program.system import sockets, systemd
from host_program.system.changes import Change, optional

EVERY = "*"
LOOPBACK = "127.0.0.1"
UNKNOWN = "another program"
# Where systemd-resolved answers other programs.
STUBS = ("127.0.0.53", "127.0.0.54")
# The port of a container counts for the unit that starts containers at a boot.
ENGINES = {"docker-": systemd.DOCKER, "libpod-": "podman-restart.service"}
# An engine runs on while a container is replaced, and may start it late in a boot.
CONTAINER_SECONDS = 600
# A program opens its ports some time after its unit has become active.
OPENING_SECONDS = 10
# After this time, the marker of handover.py is that of a process that was killed.
HANDOVER_SECONDS = 120


class Port53(NamedTuple):
    """The other DNS servers of this host. At a boot dnsmasq may start first, and must not take their addresses.

    ``others`` has their units by address. ``loopback`` is the one that has 127.0.0.1 or will take it, ``wildcard`` the
    unit to remember for every address, and ``seen`` the uptime to remember with it. ``udp`` has the addresses of all
    sockets, also of dnsmasq's.
    """

    others: dict[str, str]
    loopback: str = ""
    wildcard: str = ""
    seen: str = ""
    udp: frozenset[str] = frozenset()

    def holder(self, address: str) -> str:
        """Return the other program that answers at the address; empty if there is none."""
        return self.others.get(address) or self.others.get(EVERY, "")

    def is_open(self, address: str) -> bool:
        """Return whether any program answers at the address now."""
        return bool(self.udp & {address, EVERY})

    def leads_to_dnsmasq(self, server: str, ours: str) -> bool:
        """Return whether a server is this host's dnsmasq, or systemd-resolved, which asks dnsmasq too."""
        if server in {ours, *STUBS, sockets.EVERY_IPV4, sockets.EVERY_IPV6}:
            return True
        return is_loopback(server) and not self.holder(server)


def is_loopback(address: str) -> bool:
    """Return whether the address is one of the loopback interface."""
    return address.startswith("127.") or address == "::1"


def observe(host: Host, consul_servers: str, *, forget_servers: bool = False) -> Port53:
    """Read the sockets, and the claims of earlier servers; ``forget_servers`` drops that to every address."""
    found = _sockets(host) if systemd.is_booted(host) else []
    others = {_address(each): _unit(each) for each in reversed(found) if each.unit != systemd.DNSMASQ}
    wildcard = "" if forget_servers else state.WILDCARD_SERVER.read(host).strip()
    seen = "" if forget_servers else state.WILDCARD_SERVER_SEEN.read(host).strip()
    if EVERY in others:
        seen = str(files.uptime())
        wildcard = others[EVERY] if others[EVERY].endswith(".service") else wildcard
    elif wildcard:
        # Such a server does not start at all if dnsmasq has one address, and the host may have no other one.
        seen = seen or str(files.uptime())
        wildcard = wildcard if _is_coming(host, wildcard, seen) else ""
        others.update({EVERY: wildcard} if wildcard else {})
    loopback = Port53(others).holder(LOOPBACK) or _expected_at_loopback(host, consul_servers)
    udp = frozenset(_address(each) for each in found if each.protocol == "udp")
    return Port53(others, loopback, wildcard, seen, udp)


def _sockets(host: Host) -> list[sockets.Holder]:
    """Return the sockets at port 53, without that of handover.py."""
    since = state.DNSMASQ_HANDOVER.read(host).strip()
    found = sockets.holders(53, seconds=30, root=host.root)
    if not files.is_recent(since or state.DNSMASQ_HANDOVER.read(host).strip(), HANDOVER_SECONDS):
        return found
    own = ("udp", host.built_in.address)
    return [each for each in found if each.unit == systemd.DNSMASQ or (each.protocol, each.address) != own]


def claims(host: Host, port: Port53) -> Iterator[Change]:
    """Yield the changes that remember the other servers; systemd itself opens the sockets of socket units in time."""
    for file, text in (
        (state.LOOPBACK_SERVER, port.loopback if port.loopback.endswith(".service") else ""),
        (state.WILDCARD_SERVER, port.wildcard),
        (state.WILDCARD_SERVER_SEEN, port.seen),
    ):
        yield from optional(files.put(host, file, f"{text}\n" if text else None))


def _address(socket: sockets.Holder) -> str:
    if socket.device and not socket.address.startswith("127."):
        return f"{socket.address}%{socket.device}"
    return EVERY if socket.address == sockets.EVERY_IPV4 else socket.address


def _unit(socket: sockets.Holder) -> str:
    engines = (unit for start, unit in ENGINES.items() if socket.unit.startswith(start))
    return next(engines, socket.unit) if socket.unit.endswith(".scope") else socket.unit or UNKNOWN


def _is_coming(host: Host, name: str, seen: str) -> bool:
    """Return whether the unit's program starts or restarts, or will be started."""
    if not systemd.is_booted(host):
        return True
    if name in ENGINES.values():
        return files.is_recent(seen, CONTAINER_SECONDS)
    unit = next(iter(systemd.show(name).values()), systemd.Unit(name))
    if unit.active == "active":
        return files.is_recent(str(unit.since // 1_000_000), OPENING_SECONDS)
    return unit.active in {"activating", "deactivating"} or (
        unit.active in {"inactive", "failed"} and systemd.is_enabled(name)
    )


def _expected_at_loopback(host: Host, consul_servers: str) -> str:
    former = state.LOOPBACK_SERVER.read(host).strip()
    if former and (not systemd.is_booted(host) or systemd.is_enabled(former) or systemd.is_up(former)):
        return former
    # Consul does not start if its configuration has its DNS there, and dnsmasq is first.
    return host.built_in.consul_unit if re.search(r"(?m)/127\.0\.0\.1#53$", consul_servers) else ""
