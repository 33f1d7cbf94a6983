"""Ask the kernel about one TCP connection, by sock_diag(7); reading /proc/net/tcp takes milliseconds."""

from __future__ import annotations

import struct

NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, ESTABLISHED = 4, 20, 1, 1
# nlmsghdr and inet_diag_req_v2: any interface, no cookie.
REQUEST = struct.Struct("=IHH8xBB2xI36s4x8s")
# The type in nlmsghdr, then the state, ports, user and inode in inet_diag_msg.
ANSWER = struct.Struct("=4xH10xxB2x4s56xII")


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
