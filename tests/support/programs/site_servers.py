"""The name servers of a company, which differ in their speed, in what they know, and in whether they answer.

It runs on a test host, so it uses the standard library alone. Each server listens at its own address.
"""

from __future__ import annotations

import socket
import struct
import threading
from typing import NamedTuple

NO_ERROR, SERVER_FAILURE, NO_NAME, REFUSED = 0, 2, 3, 5
INTERNAL, INTERNAL_ADDRESS = "corp.example", "10.7.7.7"
OUTSIDE, OUTSIDE_ADDRESS = "outside.example", "192.0.2.10"
# Every server fails for this domain, as for one with wrong signatures.
BROKEN = "broken.example"


class Server(NamedTuple):
    """Its address, its delay, and its response codes for the company's names and for others (None: no answer)."""

    address: str
    seconds: float
    internal: int | None
    outside: int | None


SERVERS = {
    "knows": Server("10.53.0.11", 0.03, NO_ERROR, NO_ERROR),
    "twin": Server("10.53.0.12", 0.002, NO_ERROR, NO_ERROR),
    "slow": Server("10.53.0.13", 0.9, NO_ERROR, NO_ERROR),
    "public": Server("203.0.113.11", 0.03, NO_ERROR, NO_ERROR),
    "denies": Server("10.53.0.14", 0.002, NO_NAME, NO_ERROR),
    "refuses": Server("10.53.0.15", 0.002, REFUSED, NO_ERROR),
    "fails": Server("10.53.0.16", 0.002, SERVER_FAILURE, SERVER_FAILURE),
    "authoritative": Server("10.53.0.17", 0.03, NO_ERROR, REFUSED),
    "cut-off": Server("10.53.0.18", 0.03, NO_ERROR, None),
    "silent": Server("10.53.0.19", 0, None, None),
    "silent-too": Server("10.53.0.20", 0, None, None),
}
# Nothing listens here, so the kernel answers that the port is closed.
STOPPED = "10.53.0.21"


def make_answer(server: Server, query: bytes) -> bytes:
    """Return the server's answer, which is empty if it gives none."""
    labels, place = [], 12
    while length := query[place]:
        labels.append(query[place + 1 : place + 1 + length].decode().lower())
        place += 1 + length
    name, question = ".".join(labels), query[12 : place + 5]
    is_internal = name.endswith(INTERNAL)
    code = server.internal if is_internal else server.outside
    if code is None:
        return b""
    if name.endswith(BROKEN):
        code = SERVER_FAILURE
    elif code == NO_ERROR and name and not name.endswith((INTERNAL, OUTSIDE)):
        code = NO_NAME
    record = b""
    if code == NO_ERROR and name and question[-4:-2] == b"\0\1":
        address = socket.inet_aton(INTERNAL_ADDRESS if is_internal else OUTSIDE_ADDRESS)
        record = struct.pack("!3HIH", 0xC00C, 1, 1, 0, 4) + address
    return query[:2] + struct.pack("!5H", 0x8180 | code, 1, bool(record), 0, 0) + question + record


def serve(server: Server) -> None:
    """Answer queries without end."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as listener:
        listener.bind((server.address, 53))
        while True:
            query, client = listener.recvfrom(4096)
            if answer := make_answer(server, query):
                threading.Timer(server.seconds, listener.sendto, (answer, client)).start()


if __name__ == "__main__":
    for each in SERVERS.values():
        threading.Thread(target=serve, args=(each,)).start()
    threading.Event().wait()
