"""Ask the kernel about TCP sockets, by sock_diag(7); reading /proc/net/tcp takes milliseconds."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import socket

NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, ESTABLISHED = 4, 20, 1, 1
# nlmsghdr and inet_diag_req_v2: any interface, no cookie.
REQUEST = struct.Struct("=IHH8xBB2xI36s4x8s")
# The type in nlmsghdr, then the state, ports, user and inode in inet_diag_msg.
ANSWER = struct.Struct("=4xH10xxB2x4s56xII")
NLM_F_DUMP, NLMSG_DONE, LISTEN = 0x300, 3, 10
# The length and type in nlmsghdr, then the error of the last message, which is negative.
HEADER = struct.Struct("=IH10xi")
# The port, address and user in inet_diag_msg.
LISTENER = struct.Struct("=20x2s2x16s40xI")


def listeners() -> list[tuple[str, int, int]] | None:
    """Return address, port and user of each listening socket; None if the kernel does not tell."""
    import socket  # noqa: PLC0415 - see system/sockets.py

    found = []
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
            kernel.settimeout(1)
            for family, size in ((socket.AF_INET, 4), (socket.AF_INET6, 16)):
                head = (REQUEST.size, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP)
                kernel.send(REQUEST.pack(*head, family, socket.IPPROTO_TCP, 1 << LISTEN, b"", b""))
                for port, packed, user in map(LISTENER.unpack_from, _dump(kernel)):
                    address = socket.inet_ntop(family, packed[:size]).removeprefix("::ffff:")
                    found.append((address, int.from_bytes(port, "big"), user))
    except (OSError, struct.error):
        return None
    return found


def _dump(kernel: socket.socket) -> Iterator[bytes]:
    """Yield the messages of one answer; raise OSError if it is an error, or not the kernel's."""
    while True:
        data, (sender, _) = kernel.recvfrom(65536)
        while data:
            length, kind, error = HEADER.unpack_from(data)
            if (sender, kind, error) == (0, NLMSG_DONE, 0):
                return
            if (sender, kind) != (0, SOCK_DIAG_BY_FAMILY):
                raise OSError("no list of sockets")
            yield data[:length]
            data = data[(length + 3) & ~3 :]


def look_up(own: tuple[str, int], other: tuple[str, int]) -> tuple[int, int] | None:
    """Return the user and the inode of the socket with these ends; None if the kernel does not tell."""
    import socket  # noqa: PLC0415 - see system/sockets.py

    family = socket.AF_INET6 if ":" in own[0] else socket.AF_INET
    ports = struct.pack("!HH", own[1], other[1])
    try:
        ends = ports + b"".join(socket.inet_pton(family, end[0]).ljust(16, b"\0") for end in (own, other))
        head = (REQUEST.size, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST)
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
            kernel.send(REQUEST.pack(*head, family, socket.IPPROTO_TCP, 1 << ESTABLISHED, ends, b"\xff" * 8))
            answer, (sender, _) = kernel.recvfrom(4096, socket.MSG_DONTWAIT)
        kind, state, found, user, inode = ANSWER.unpack_from(answer)
    except (OSError, struct.error):
        return None
    # Without such a connection, the kernel describes the socket that listens at the port.
    return (user, inode) if (sender, kind, state, found) == (0, SOCK_DIAG_BY_FAMILY, ESTABLISHED, ports) else None
