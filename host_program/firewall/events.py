"""Receive the kernel's notifications about interfaces, addresses, routes and nftables: rtnetlink(7)."""

from __future__ import annotations

import contextlib
import errno
import select
import socket
import struct
from collections.abc import Iterator

from host_program.firewall.interfaces import Interface
from host_program.firewall.rules import TABLE

NETLINK_NETFILTER = 12
# RTMGRP_LINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV4_ROUTE and RTMGRP_IPV6_ROUTE; NFNLGRP_NFTABLES.
ROUTE_GROUPS = 0x1 | 0x10 | 0x40 | 0x400
NFTABLES_GROUP = 1 << 6
NEW_LINK, DELETE_LINK, NEW_ADDRESS, DELETE_ADDRESS, NEW_ROUTE, DELETE_ROUTE = 16, 17, 20, 21, 24, 25
IFLA_IFNAME, IFLA_LINK, IFLA_MASTER, IFLA_LINKINFO, IFLA_LINK_NETNSID, IFLA_INFO_KIND = 3, 5, 10, 18, 37, 1
IFA_LOCAL, RTA_OIF = 2, 4
# NLM_F_REQUEST and NLM_F_REPLACE.
REPLACE_REQUEST = 0x1 | 0x100
# A sender that never pauses must not keep the watch from its work.
READ_LIMIT = 2000


class Events:
    """What the kernel has reported since the last look."""

    def __init__(self) -> None:
        # The latest state of each interface that has changed; None if it is gone.
        self.interfaces: dict[int, Interface | None] = {}
        self.has_deletion = False
        # (interface, address, whether it was added)
        self.addresses: set[tuple[int, str, bool]] = set()
        # The interfaces of routes that have changed.
        self.route_devices: set[int] = set()
        self.has_default_route = False
        self.has_our_table = False
        # The kernel has dropped messages, so anything may have happened.
        self.is_incomplete = False

    def add(self, data: bytes) -> None:
        """Add the messages of one datagram of rtnetlink."""
        at = 0
        while at + 16 <= len(data):
            length, kind = struct.unpack_from("IH", data, at)
            body = data[at + 16 : at + length]
            at += max((length + 3) & ~3, 16)
            # A bridge reports its ports once more, in its own address family.
            if kind in {NEW_LINK, DELETE_LINK} and body[0] == socket.AF_UNSPEC:
                self.interfaces[_number(body[4:8])] = _interface(body) if kind == NEW_LINK else None
                self.has_deletion |= kind == DELETE_LINK
            elif kind in {NEW_ADDRESS, DELETE_ADDRESS}:
                address = ".".join(map(str, dict(_attributes(body, 8)).get(IFA_LOCAL, b"")))
                self.addresses.add((_number(body[4:8]), address, kind == NEW_ADDRESS))
            elif kind in {NEW_ROUTE, DELETE_ROUTE} and body[1] == 0:
                self.has_default_route = True
            elif kind in {NEW_ROUTE, DELETE_ROUTE} and body[0] == socket.AF_INET:
                self.route_devices.add(_number(dict(_attributes(body, 12)).get(RTA_OIF)))


class Subscription:
    """The netlink sockets."""

    def __init__(self, *, with_nftables: bool) -> None:
        self._sockets = [_subscribe(socket.NETLINK_ROUTE, ROUTE_GROUPS)]
        if with_nftables:
            # Without nftables in the kernel, the address is still watched.
            with contextlib.suppress(OSError):
                self._sockets.append(_subscribe(NETLINK_NETFILTER, NFTABLES_GROUP))

    def receive(self, events: Events, seconds: float) -> None:
        """Wait up to so long for notifications, and add them to ``events``."""
        for sock in select.select(self._sockets, [], [], max(seconds, 0))[0]:
            try:
                for _ in range(READ_LIMIT):
                    data = sock.recv(65536, socket.MSG_DONTWAIT)
                    if sock.proto == NETLINK_NETFILTER:
                        events.has_our_table |= TABLE.encode() in data
                    else:
                        events.add(data)
            except OSError as error:  # noqa: PERF203 - there are two sockets
                events.is_incomplete |= error.errno != errno.EAGAIN


def replace_address(index: int, address: str) -> None:
    """Do what `ip address replace ADDRESS/32` does, which leaves an address as it is and reports it."""
    body = struct.pack("4BI2H4s", socket.AF_INET, 32, 0, 0, index, 8, IFA_LOCAL, socket.inet_aton(address))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as sock:
        sock.send(struct.pack("I2H2I", 16 + len(body), NEW_ADDRESS, REPLACE_REQUEST, 0, 0) + body)


def _subscribe(protocol: int, groups: int) -> socket.socket:
    sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024 * 1024)
    sock.bind((0, groups))
    return sock


def _interface(body: bytes) -> Interface:
    found = dict(_attributes(body, 16))
    kind = dict(_attributes(found.get(IFLA_LINKINFO, b""), 0)).get(IFLA_INFO_KIND, b"")
    return Interface(
        name=found.get(IFLA_IFNAME, b"").rstrip(b"\0").decode("utf-8", "replace"),
        kind=kind.rstrip(b"\0").decode("ascii", "replace"),
        master=_number(found.get(IFLA_MASTER)),
        link=_number(found.get(IFLA_LINK)),
        leads_away=IFLA_LINK_NETNSID in found,
        is_up=bool(_number(body[8:12]) & 1),
    )


def _attributes(data: bytes, at: int) -> Iterator[tuple[int, bytes]]:
    while at + 4 <= len(data):
        length, kind = struct.unpack_from("HH", data, at)
        # The two highest bits are flags.
        yield kind & 0x3FFF, data[at + 4 : at + length]
        at += max((length + 3) & ~3, 4)


def _number(data: bytes | None) -> int:
    return int(struct.unpack("I", data)[0]) if data else 0
