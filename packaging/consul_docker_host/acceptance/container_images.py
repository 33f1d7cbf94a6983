"""Bring the container images of applications to the test hosts, which reach no registry."""

import contextlib
import socket
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from docker.errors import DockerException, ImageNotFound
from docker.models.containers import Container

from consul_docker_host.acceptance.host import InstalledHost, members
from consul_docker_host.core.incomplete import path_fault
from consul_docker_host.core.run import Result
from consul_docker_host.testbed.images import streams
from consul_docker_host.testbed.shell import KILLED
from consul_docker_host.testbed.sources import script
from consul_docker_host.testbed.speed import scaled

FEED = script("feed.sh")
CHUNK_BYTES = 1 << 20
LOAD_SECONDS = 600.0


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


def load_file(server: InstalledHost, archive: Path) -> str:
    """Load a file of images on each host, and return why that fails."""
    if fault := path_fault(archive):
        return f"{archive} {fault}"
    if not archive.is_file():
        return f"{archive} does not exist; write it with: docker save --output {archive.name} IMAGE"
    with archive.open("rb") as file:
        return _load(server, str(archive), iter(lambda: file.read(CHUNK_BYTES), b""))


def provide(server: InstalledHost, name: str) -> tuple[str, str] | None:
    """Give the hosts an image that they lack from the machine's engine; return the verdict if that is impossible."""

    def is_there() -> bool:
        return server.run(["docker", "image", "inspect", name], check=False).returncode == 0

    if is_there():
        return None
    api: Any = server.container.client.api
    try:
        try:
            api.inspect_image(name)
        except ImageNotFound:
            server.container.client.images.pull(name)
        # Without a tag, Docker would save all of the repository.
        fault = _load(server, name, api.get_image(name if ":" in name.rpartition("/")[2] else f"{name}:latest"))
    except DockerException as error:
        return "fail", (
            f"the image {name} is in no file of `images`, and this machine's Docker cannot get it: "
            f"{getattr(error, 'explanation', error)}\ncorrect its name, run docker login, or write it with "
            "docker save and add that file to the application's `images`"
        )
    if fault:
        return "fail", fault
    return None if is_there() else ("skip", f"Docker loads {name} without its digest, and the hosts cannot pull it")


def _load(server: InstalledHost, source: str, chunks: Iterable[bytes]) -> str:
    containers = [host.container for host in members(server)]
    try:
        results = feed(containers, ["docker", "load", "--quiet"], chunks, seconds=scaled(LOAD_SECONDS))
    except (TimeoutError, ConnectionError) as error:
        return f"Docker cannot load {source}: {error}"
    return next((f"Docker cannot load {source}: {each.output.strip()}" for each in results if each.returncode), "")
