"""Hosts on which Docker can be installed and runs."""

import docker
from docker.models.containers import Container

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.images import (
    DEPENDENCIES,
    DOWNLOAD,
    PREPARE,
    SYSTEM,
    Recipe,
    base_image,
    derived_image,
    prepare,
    put_bytes,
)
from consul_docker_host.testbed.official import prepared_image

DOWNLOADED = ("bind9-dnsutils", "curl", "docker.io", "gpg", "jq", *DEPENDENCIES)
# An engine writes to /proc/sys, which Docker mounts read-only in a container such as this host.
DROP_IN = "/etc/systemd/system/docker.service.d/bed.conf"
WRITABLE = "[Service]\nExecStartPre=mount -o remount,bind,rw /proc/sys\n"
# Debian's archive cannot be reached, and apt goes on with what it has: at once, not after three more tries.
PATIENCE = "/etc/apt/apt.conf.d/bed"
ONCE = 'Acquire::Retries "0";\n'


def docker_recipe(distribution: Distribution) -> Recipe:
    """Return the recipe of a plain host, with Docker and what the packages depend on in apt's cache."""
    clean, download = DOWNLOAD
    # The last hook of PREPARE keeps Docker out of apt's sight.
    hooks = (
        *PREPARE[:-1],
        clean,
        download.replace(" ".join(DEPENDENCIES), " ".join(DOWNLOADED)),
    )
    return Recipe(name=f"{distribution.name}-docker", suite=distribution.suite, include=SYSTEM, hooks=hooks)


def docker_image(client: docker.DockerClient, distribution: Distribution, *, is_official: bool = False) -> str:
    """Return the image of a plain host on which Docker can be installed and runs."""
    if is_official:
        return with_engine(client, prepared_image(client, distribution, "apt.sh", SYSTEM, DOWNLOADED))
    return with_engine(client, base_image(client, docker_recipe(distribution)))


def with_engine(client: docker.DockerClient, base: str) -> str:
    """Return the base, changed so that Docker runs in it."""

    def change(container: Container) -> None:
        prepare(container, f"mkdir -p {DROP_IN.rpartition('/')[0]}")
        put_bytes(container, DROP_IN, WRITABLE.encode())
        put_bytes(container, PATIENCE, ONCE.encode())

    return derived_image(client, base, "engine", key=[DROP_IN, WRITABLE, PATIENCE, ONCE], change=change)
