"""Bring the container images of applications to the test hosts, which reach no registry."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from docker.errors import DockerException, ImageNotFound

from consul_docker_host.acceptance.host import InstalledHost, members
from consul_docker_host.core.incomplete import path_fault
from consul_docker_host.testbed.feed import feed
from consul_docker_host.testbed.speed import scaled

CHUNK_BYTES = 1 << 20
LOAD_SECONDS = 600.0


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
