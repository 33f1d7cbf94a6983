"""The name servers of a company: `site_servers.py MARKER ADDRESS=BEHAVIOUR...`. It prints a line when they listen.

It runs on a test host, so it uses the standard library alone. Each server is quicker than the one before it, and gives
the company's names an address of its own. One that "returns" is silent while the file MARKER exists.
"""

from __future__ import annotations

import socketserver
import struct
import sys
import threading
import time
from pathlib import Path

NO_ERROR, SERVER_FAILURE, NO_NAME, REFUSED = 0, 2, 3, 5
INTERNAL = "corp.example"
# Every server fails for this domain, as for one with wrong signatures.
BROKEN = "broken.example"
CODES = {"denies": NO_NAME, "fails": SERVER_FAILURE, "refuses": REFUSED}
# Long enough to outlast a test in a cache.
TTL = 900
SLOW_SECONDS = 0.5
COOKIE = b"\0\x0a\0"


def make_answer(behaviour: str, number: int, query: bytes) -> bytes:
    """Return the answer of the server with this position, which begins at 1."""
    labels, place = [], 12
    while length := query[place]:
        labels.append(query[place + 1 : place + 1 + length].decode().lower())
        place += 1 + length
    name, question, rest = ".".join(labels), query[12 : place + 5], query[place + 5 :]
    code = CODES.get(behaviour, NO_ERROR if not name or name.endswith(INTERNAL) else NO_NAME)
    code = SERVER_FAILURE if name.endswith(BROKEN) else code
    answer = authority = options = b""
    if code == NO_ERROR and name and question[-4:-2] == b"\0\1":
        answer = struct.pack("!3HIH4B", 0xC00C, 1, 1, TTL, 4, 10, 7, 7, number)
    elif code in {NO_ERROR, NO_NAME}:
        authority = struct.pack("!x2HIH2x5I", 6, 1, TTL, 22, 1, TTL, TTL, TTL, TTL)
    if COOKIE in rest[11:]:
        options = COOKIE + b"\x10" + rest[11:].partition(COOKIE)[2][1:9] + bytes([number]) * 8
    edns = struct.pack("!x2HIH", 41, 1232, 0, len(options)) + options if rest else b""
    header = struct.pack("!5H", 0x8180 | code, 1, bool(answer), bool(authority), bool(edns))
    return query[:2] + header + question + answer + authority + edns


def serve(address: str, behaviour: str, marker: Path) -> None:
    """Answer by UDP and TCP in threads."""
    number = int(address.rpartition(".")[2]) % 10

    def answer(query: bytes) -> bytes:
        if behaviour == "silent" or (behaviour == "returns" and marker.exists()):
            return b""
        time.sleep(SLOW_SECONDS if behaviour == "slow" else 0.06 / number**3)
        return make_answer(behaviour, number, query)

    class Datagram(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            if packet := answer(self.request[0]):
                self.request[1].sendto(packet, self.client_address)

    class Stream(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            while size := self.rfile.read(2):
                if packet := answer(self.rfile.read(int.from_bytes(size, "big"))):
                    self.wfile.write(len(packet).to_bytes(2, "big") + packet)

    for kind, handler in ((socketserver.ThreadingUDPServer, Datagram), (socketserver.ThreadingTCPServer, Stream)):
        threading.Thread(target=kind((address, 53), handler).serve_forever).start()


if __name__ == "__main__":
    socketserver.TCPServer.request_queue_size = 128
    for word in sys.argv[2:]:
        # At the address of a stopped server the kernel answers that the port is closed.
        if not word.endswith("=stopped"):
            serve(*word.split("="), Path(sys.argv[1]))
    print("listening", flush=True)
    threading.Event().wait()
