"""Run on a host or in a container: call every endpoint of a list on standard input, and print the answers as JSON.

ask.py ADDRESS:PORT|SOCKET|root [NUMBER AT ONCE]

"root" starts the agent of `consul-docker-host consul` and asks that one. CONSUL_HTTP_TOKEN is sent if it is set.
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

# What is dropped is dropped before a connection, so only a busy host comes near to this.
ANSWER_SECONDS = 30
# These answers never end, and the first bytes are enough.
STREAMS = ("/v1/agent/monitor", "/v1/agent/metrics/stream")


@contextlib.contextmanager
def asked_place(name: str) -> Iterator[str]:
    """Give where to connect to."""
    if name != "root":
        yield name
        return
    sys.path.insert(0, "/usr/lib/consul-docker-host")
    from host_program.consul import admin_agent  # noqa: PLC0415
    from host_program.settings import load_host  # noqa: PLC0415

    with admin_agent.running(load_host("")) as agent:
        yield agent.place


def connect(place: str) -> socket.socket:
    """Connect to an address or a socket."""
    if place.startswith("/"):
        link = socket.socket(socket.AF_UNIX)
        link.settimeout(ANSWER_SECONDS)
        link.connect(place)
        return link
    address, _, port = place.rpartition(":")
    link = socket.create_connection((address, int(port)), timeout=2)
    link.settimeout(ANSWER_SECONDS)
    return link


def answer(place: str, method: str, path: str, body: str) -> tuple[int, str]:
    """Return the status and the answer; 0 if there is none."""
    token = f"X-Consul-Token: {os.environ['CONSUL_HTTP_TOKEN']}\r\n" if os.environ.get("CONSUL_HTTP_TOKEN") else ""
    head = f"{method} {path} HTTP/1.0\r\nHost: x\r\n{token}Content-Length: {len(body)}\r\n\r\n{body}"
    try:
        with connect(place) as link:
            link.sendall(head.encode())
            got = b""
            with contextlib.suppress(OSError):
                while part := link.recv(65536):
                    got += part
                    if path in STREAMS and got.partition(b"\r\n\r\n")[2]:
                        break
            return int(got.split(None, 2)[1]), got.partition(b"\r\n\r\n")[2].decode(errors="replace")
    except (OSError, ValueError, IndexError):
        return 0, ""


def main(name: str, at_once: int = 1) -> None:
    """Ask for each line METHOD PATH BODY."""
    lines = [line.split(" ", 2) for line in sys.stdin.read().splitlines()]
    with asked_place(name) as place, ThreadPoolExecutor(at_once) as pool:
        print(json.dumps(list(pool.map(lambda line: answer(place, *line), lines))))


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))
