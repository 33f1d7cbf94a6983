"""The forwarder, which is dnsmasq's only upstream server on a host that has several, and asks them in their order.

systemd holds its sockets, so queries wait while it starts. It follows the host's servers by itself.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import socket
from collections import Counter
from collections.abc import Callable
from functools import cache, partial

from host_program import state
from host_program.dns import order, resolv_conf
from host_program.dns.failover import LONGEST, Lookup, Server, is_error, read_packet, refuse, write_packet
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.dns_client import HEADER, TXT, make_query
from host_program.system.files import read_text

# sd_listen_fds(3), in the order of consul-docker-host-forwarder.socket
UDP, TCP = 3, 4
# The oldest query gives way to a new one, so that a flood of slow names takes neither the memory nor others' answers.
MOST_QUERIES = 1000
# Docker's resolver waits 4 s, and libc 5 s unless resolv.conf has another timeout.
DEADLINE, MARGIN = 3.5, 0.3
TIMEOUT = re.compile(r"^options.*[ \t]timeout:([0-9]+)", re.MULTILINE)
# The query of dnsmasq's dns-loop-detect. If it came back, dnsmasq would give up the forwarder, and so all servers.
LOOP_TEST = re.compile(rb"\x08[0-9a-f]{8}\x04test\0\0\x10")
# A query's sender and ID
Key = tuple[tuple[str, int], bytes]


def main(host: Host, arguments: list[str]) -> int:
    """Answer queries until the process is ended."""
    del arguments
    asyncio.run(Forwarder(host).serve())
    return 0


class Forwarder:
    """The host's servers, and the queries that wait for them."""

    def __init__(self, host: Host) -> None:
        self._host, self._servers = host, order.Servers()
        self._versions: list[tuple[int, int]] = []
        self._seconds = DEADLINE
        self._server = cache(Server)
        # The tests for loops that are under way, by their question, and the servers that have sent one back.
        self._tests: dict[bytes, str] = {}
        self._looping: set[str] = set()
        self._tasks: dict[asyncio.Future[None], None] = {}
        self._times_asked: Counter[Key] = Counter()

    async def serve(self) -> None:
        """Listen at systemd's sockets."""
        link = socket.socket(fileno=UDP)
        link.setblocking(False)
        asyncio.get_running_loop().add_reader(UDP, self._receive, link)
        server = await asyncio.start_server(self._serve_connection, sock=socket.socket(fileno=TCP))
        systemd.report_ready()
        await server.serve_forever()

    def _receive(self, link: socket.socket) -> None:
        def send(key: Key, reply: bytes) -> None:
            # dnsmasq passes an error on only after it has asked once more, and has a reply to each repetition.
            times = self._times_asked.pop(key, 1)
            for _ in range(times + 1 if is_error(reply) else 1):
                with contextlib.suppress(OSError):
                    link.sendto(reply, key[0])

        with contextlib.suppress(BlockingIOError):
            for _ in range(64):
                query, client = link.recvfrom(4096)
                key = client, query[:2]
                self._times_asked[key] += 1
                if self._times_asked[key] == 1:
                    task = self._start(query, partial(send, key), is_tcp=False)
                    task.add_done_callback(partial(self._forget, key))

    def _forget(self, key: Key, _: object) -> None:
        del self._times_asked[key]

    async def _serve_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError, asyncio.TimeoutError):
            while True:
                query = await asyncio.wait_for(read_packet(reader), 2 * LONGEST)
                self._start(query, partial(write_packet, writer), is_tcp=True)
                await writer.drain()

    def _start(self, query: bytes, send: Callable[[bytes], None], *, is_tcp: bool) -> asyncio.Future[None]:
        if len(self._tasks) >= MOST_QUERIES:
            oldest = next(iter(self._tasks))
            del self._tasks[oldest]
            oldest.cancel()
        task = asyncio.ensure_future(self._answer(query, send, is_tcp=is_tcp))
        self._tasks[task] = None
        task.add_done_callback(lambda done: self._tasks.pop(done, None))
        return task

    async def _answer(self, query: bytes, send: Callable[[bytes], None], *, is_tcp: bool) -> None:
        if len(query) < HEADER.size:
            return
        is_test = bool(LOOP_TEST.match(query, HEADER.size))
        if self._follow_files() or is_test:
            self._test_for_loops()
        if looping := self._tests.get(query[HEADER.size : HEADER.size + 17].lower()):
            self._looping.add(looping)
        if is_test or looping:
            send(refuse(query))
            return
        sources = [
            [self._server(name, is_tcp=is_tcp) for name in source if name not in self._looping]
            for source in self._servers.sources
        ]
        with contextlib.closing(Lookup(query, sources, self._seconds)) as lookup:
            if reply := await lookup.resolve():
                send(reply)
            await lookup.listen()

    def _follow_files(self) -> bool:
        """Read the servers and the timeout again if a file has changed; return whether the servers have."""
        versions = []
        for path in (state.FORWARDED, resolv_conf.FILE, self._servers.path):
            with contextlib.suppress(OSError):
                found = os.stat(self._host.path(path))
                versions.append((found.st_ino, found.st_mtime_ns))
        if versions == self._versions:
            return False
        former, self._versions, self._servers = self._servers, versions, order.read(self._host)
        timeouts = TIMEOUT.findall(read_text(self._host.path(resolv_conf.FILE)))
        self._seconds = min(DEADLINE, max(1, int(timeouts[-1])) - MARGIN) if timeouts else DEADLINE
        return self._servers != former

    def _test_for_loops(self) -> None:
        """Ask each server for a name of its own, which comes back through dnsmasq if the server leads there."""
        self._tests, self._looping = {}, set()
        for name in self._servers.addresses:
            query = make_query(f"{os.urandom(8).hex()}.test", TXT)
            self._tests[query[HEADER.size : HEADER.size + 17]] = name
            test = asyncio.ensure_future(self._server(name, is_tcp=False).ask(query))
            asyncio.get_running_loop().call_later(DEADLINE, test.cancel)
