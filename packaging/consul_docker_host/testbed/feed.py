"""Stream the same input to a command in several containers at once, without a copy on disk. They need python3."""

import contextlib
import socket
from collections.abc import Iterable, Sequence
from typing import Any

from docker.models.containers import Container

from consul_docker_host.core.run import Result
from consul_docker_host.testbed.images import streams
from consul_docker_host.testbed.shell import KILLED
from consul_docker_host.testbed.sources import script

FEED = script("feed.sh")


def feed(
    containers: Sequence[Container], argv: Sequence[str], chunks: Iterable[bytes], *, seconds: float
) -> list[Result]:
    """Return the result in each container, with all output in ``stdout``; TimeoutError after ``seconds`` of silence."""
    with contextlib.ExitStack() as stack:
        connections = [_start(stack, container, argv, seconds) for container in containers]
        for chunk in filter(None, chunks):
            for connection in connections:
                connection.sendall(b"%d\n%b" % (len(chunk), chunk))
        for connection in connections:
            connection.sendall(b"0\n")
        return [_result(connection, argv) for connection in connections]


def _start(stack: contextlib.ExitStack, container: Container, argv: Sequence[str], seconds: float) -> socket.socket:
    api: Any = container.client.api
    created = api.exec_create(container.id, ["sh", "-c", FEED, "feed", *argv], stdin=True)
    stream = api.exec_start(created["Id"], socket=True)
    connection: socket.socket = getattr(stream, "_sock", stream)
    # The SDK keeps the answer, and with it the socket, alive through the stream.
    for each in (connection, stream, getattr(stream, "_response", stream)):
        stack.callback(each.close)
    connection.settimeout(seconds)
    return connection


def _result(connection: socket.socket, argv: Sequence[str]) -> Result:
    out, error = streams(b"".join(iter(lambda: connection.recv(65536), b"")))
    text, _, code = out.decode(errors="replace").rpartition("\n")
    returncode = int(code) if code.isdecimal() else KILLED
    return Result(argv=tuple(argv), returncode=returncode, stdout=text, stderr=error.decode(errors="replace"))
