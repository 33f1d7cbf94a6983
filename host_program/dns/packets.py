"""Read and change the DNS packets that the forwarder passes on: https://www.rfc-editor.org/rfc/rfc1035#section-4."""

from __future__ import annotations

import contextlib
import struct
from collections.abc import Iterator

from host_program.system.dns_client import HEADER, REFUSED, SERVER_FAILURE, end_of_name

NO_NAME, NOT_IMPLEMENTED = 3, 4
AUTHORITATIVE, RECURSION_AVAILABLE = 0x0400, 0x0080
# What follows the name of a record: its type, class and TTL, and the size of its data.
RECORD = struct.Struct("!2HIH")
OPTION = struct.Struct("!2H")
EDNS, COOKIE = 41, 10


def is_error(reply: bytes) -> bool:
    """Return whether glibc asks the next server after this reply, which is empty if the server's port is closed."""
    if not reply:
        return True
    _, flags, _, answers, _, additional = HEADER.unpack_from(reply)
    is_referral = not (flags & (AUTHORITATIVE | RECURSION_AVAILABLE | 0xF) or answers or additional)
    return flags & 0xF in {SERVER_FAILURE, NOT_IMPLEMENTED, REFUSED} or is_referral


def is_denial(reply: bytes) -> bool:
    """Return whether the reply says that the name does not exist."""
    return reply[3] & 0xF == NO_NAME


def refuse(query: bytes) -> bytes:
    """Return the reply that dnsmasq itself gives if it has no server."""
    return query[:2] + bytes([query[2] | 0x80, RECURSION_AVAILABLE | REFUSED]) + query[4:]


def forbid_caching(reply: bytes) -> bytes:
    """Return the reply with a TTL of 0 in each record."""
    changed = bytearray(reply)
    for place, kind, _ in _records(reply):
        if kind != EDNS:
            changed[place + 4 : place + 8] = bytes(4)
    return bytes(changed)


def remove_cookie(query: bytes) -> bytes:
    """Return the query without a cookie, which is valid between one client and one server: RFC 7873."""
    for place, kind, size in _records(query):
        options, kept = query[place + RECORD.size :], b""
        if kind == EDNS and len(options) == size:
            while len(options) >= OPTION.size:
                code, length = OPTION.unpack_from(options)
                kept += options[: OPTION.size + length] if code != COOKIE else b""
                options = options[OPTION.size + length :]
            return query[: place + RECORD.size - 2] + len(kept).to_bytes(2, "big") + kept
    return query


def _records(packet: bytes) -> Iterator[tuple[int, int, int]]:
    """Yield the end of each record's name, its type and the size of its data, as far as a truncated packet has them."""
    _, _, questions, *counts = HEADER.unpack_from(packet)
    place = end_of_name(packet, HEADER.size) + 4 if questions else HEADER.size
    with contextlib.suppress(struct.error):
        for _ in range(sum(counts)):
            place = end_of_name(packet, place)
            kind, _, _, size = RECORD.unpack_from(packet, place)
            yield place, kind, size
            place += RECORD.size + size
