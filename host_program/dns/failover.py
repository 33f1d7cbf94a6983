"""Ask several name servers as glibc does: in their order, and the next one after an error or a timeout.

The client's own timeout runs meanwhile, so all servers share one deadline, which comes before that timeout.
The packets are those of https://www.rfc-editor.org/rfc/rfc1035#section-4.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import struct
import time
from collections.abc import Iterator, Sequence

from host_program.system.dns_client import HEADER, REFUSED, SERVER_FAILURE, end_of_name

# dnsmasq forgets a query after this time.
LONGEST = 10.0
# The first pause before a query is sent again; and how long a server that has missed a deadline is waited for.
SHORT = 0.25

NO_NAME, NOT_IMPLEMENTED = 3, 4
AUTHORITATIVE, RECURSION_AVAILABLE = 0x0400, 0x0080
# What follows the name of a record: its type, class and TTL, and the size of its data.
RECORD = struct.Struct("!2HIH")
OPTION = struct.Struct("!2H")
EDNS, COOKIE = 41, 10


class Server:
    """A name server, asked by UDP or by TCP, and how it has answered so far."""

    def __init__(self, name: str, *, is_tcp: bool) -> None:
        self._address, _, port = name.partition("#")
        self._port, self._is_tcp = int(port or 53), is_tcp
        self._answered = self._delay = 0.0
        self._is_silent = False

    async def wait(self, reply: asyncio.Future[bytes], begin: float, deadline: float) -> None:
        """Wait for its reply until the deadline; if it has fallen silent, only as long as it used to take."""
        left = deadline - time.monotonic()
        if not reply.done():
            await asyncio.wait([reply], timeout=min(left, SHORT + self._delay) if self._is_silent else left)
        # A server that answers other queries is only slow with this name.
        self._is_silent |= self._answered < begin and not reply.done()

    async def ask(self, query: bytes) -> bytes:
        """Return its reply, which is empty if it cannot be reached."""
        begin = time.monotonic()
        try:
            reply = await (self._ask_by_tcp if self._is_tcp else self._ask_by_udp)(query)
        except (OSError, EOFError):
            # A host reports a closed port only once a second.
            self._is_silent = True
            return b""
        self._answered, self._is_silent = time.monotonic(), False
        self._delay = min(self._answered - begin, 1.0)
        return reply if len(reply) >= HEADER.size else b""

    async def _ask_by_tcp(self, query: bytes) -> bytes:
        reader, writer = await asyncio.open_connection(self._address, self._port)
        with contextlib.closing(writer):
            write_packet(writer, query)
            return await read_packet(reader)

    async def _ask_by_udp(self, query: bytes) -> bytes:
        loop, due = asyncio.get_running_loop(), asyncio.Event()
        found = socket.getaddrinfo(self._address, self._port, type=socket.SOCK_DGRAM, flags=socket.AI_NUMERICHOST)
        # Each query has a random port of its own, against forged replies.
        with socket.socket(found[0][0], socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as link:
            link.connect(found[0][4])
            loop.add_reader(link.fileno(), due.set)
            pause, timer = SHORT, loop.call_later(SHORT, due.set)
            try:
                link.send(query)
                while await due.wait():
                    due.clear()
                    try:
                        if (reply := link.recv(65535))[:2] == query[:2]:
                            break
                    except BlockingIOError:
                        timer.cancel()
                        timer = loop.call_later(pause := min(2 * pause, 3 * SHORT), due.set)
                        link.send(query)
                return reply
            finally:
                timer.cancel()
                loop.remove_reader(link.fileno())


class Lookup:
    """One query, and the servers that have been asked for it."""

    def __init__(self, query: bytes, sources: Sequence[Sequence[Server]], seconds: float) -> None:
        self._query, self._sources = remove_cookie(query), sources
        self._begin = time.monotonic()
        self._deadline = self._begin + seconds
        self._asked: dict[Server, asyncio.Future[bytes]] = {}
        # The other servers must have answered by the deadline too.
        self._timer = asyncio.get_running_loop().call_later(seconds / 4, self._ask_all)

    async def resolve(self) -> bytes:
        """Return the reply for the client; empty if every server stays silent.

        The reply of a later server is not cached, because an earlier one may give another as soon as it is back.
        """
        found, has_failure = b"", False
        for source in self._sources:
            for server in source:
                reply = self._ask(server)
                await server.wait(reply, self._begin, self._deadline)
                if reply.done() and not is_error(reply.result()):
                    found = reply.result()
                    break
                has_failure = True
            if found and not is_denial(found):
                break
        self._timer.cancel()
        found = found or await self._take_any()
        return forbid_caching(found) if found and has_failure else found

    async def listen(self) -> None:
        """Wait for the other replies, which show that a server is back."""
        if waiting := [each for each in self._asked.values() if not each.done()]:
            await asyncio.wait(waiting, timeout=self._deadline - time.monotonic())

    def close(self) -> None:
        """Give up all servers."""
        self._timer.cancel()
        for reply in self._asked.values():
            reply.cancel()

    def _ask(self, server: Server) -> asyncio.Future[bytes]:
        if server not in self._asked:
            self._asked[server] = asyncio.ensure_future(server.ask(self._query))
        return self._asked[server]

    def _ask_all(self) -> None:
        for source in self._sources:
            for server in source:
                self._ask(server)

    async def _take_any(self) -> bytes:
        """Return a late answer, or else the last error, by which a client goes on searching; wait for either."""
        while True:
            replies = [each.result() for each in self._asked.values() if each.done() and each.result()]
            waiting = [each for each in self._asked.values() if not each.done()]
            if replies:
                return next((each for each in replies if not is_error(each)), replies[-1])
            if not waiting:
                return refuse(self._query)
            if (left := self._begin + LONGEST - time.monotonic()) <= 0:
                return b""
            await asyncio.wait(waiting, timeout=left, return_when=asyncio.FIRST_COMPLETED)


async def read_packet(reader: asyncio.StreamReader) -> bytes:
    """Return the next packet of a TCP connection; raise EOFError at its end."""
    return await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))


def write_packet(writer: asyncio.StreamWriter, packet: bytes) -> None:
    """Send a packet on a TCP connection."""
    writer.write(len(packet).to_bytes(2, "big") + packet)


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
