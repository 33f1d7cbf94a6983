"""Bring the container images of applications to the test hosts, which reach no registry."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from docker.errors import DockerException, ImageNotFound

from consul_docker_host.acceptance.host import InstalledHost, members
from consul_docker_host.core.incomplete import path_fault
from consul_docker_host.testbed.shell import feed
from consul_docker_host.testbed.speed import scaled

CHUNK_BYTES = 1 << 20
LOAD_SECONDS = 600.0


class LeftOutError(Exception):
    """Why an application does not run; ``outcome`` is that of its checks, "fail" or "skip"."""

    def __init__(self, reason: str, outcome: str = "fail") -> None:
        super().__init__(reason)
        self.outcome = outcome


def load_file(server: InstalledHost, archive: Path) -> None:
    """Load a file of images on each host."""
    if fault := path_fault(archive):
        raise LeftOutError(f"{archive} {fault}")
    if not archive.is_file():
        raise LeftOutError(f"{archive} does not exist; write it with: docker save --output {archive.name} IMAGE")
    with archive.open("rb") as file:
        _load(server, str(archive), iter(lambda: file.read(CHUNK_BYTES), b""))


def provide(server: InstalledHost, name: str) -> None:
    """Give the hosts an image that they lack from the machine's engine."""

    def is_there() -> bool:
        return server.run(["docker", "image", "inspect", name], check=False).returncode == 0

    if is_there():
        return
    api: Any = server.container.client.api
    try:
        try:
            api.inspect_image(name)
        except ImageNotFound:
            server.container.client.images.pull(name)
        # Without a tag, Docker would save all of the repository.
        _load(server, name, api.get_image(name if ":" in name.rpartition("/")[2] else f"{name}:latest"))
    except DockerException as error:
        raise LeftOutError(
            f"the image {name} is in no file of `images`, and this machine's Docker cannot get it: "
            f"{getattr(error, 'explanation', error)}\ncorrect its name, run docker login, or write it with "
            "docker save and add that file to the application's `images`"
        ) from error
    if not is_there():
        raise LeftOutError(f"Docker loads {name} without its digest, and the hosts cannot pull it", "skip")


def _load(server: InstalledHost, source: str, chunks: Iterable[bytes]) -> None:
    containers = [host.container for host in members(server)]
    try:
        results = feed(containers, ["docker", "load", "--quiet"], chunks, seconds=scaled(LOAD_SECONDS))
    except (TimeoutError, ConnectionError) as error:
        raise LeftOutError(f"Docker cannot load {source}: {error}") from error
    for result in results:
        if result.returncode:
            raise LeftOutError(f"Docker cannot load {source}: {result.output.strip()}")
