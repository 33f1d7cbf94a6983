"""Choose where the base images of a distribution come from: mmdebstrap, or its official image."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

import docker
from docker.models.containers import Container

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed import NeedsRootError
from consul_docker_host.testbed.distributions import Distribution, Family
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
    system_recipe,
)
from consul_docker_host.testbed.official import official_image, prepared_image
from consul_docker_host.testbed.rpm import rpm_image, zypper_image

DOWNLOADED = ("bind9-dnsutils", "curl", "docker.io", "gpg", "jq", *DEPENDENCIES)
# An engine writes to /proc/sys, which Docker mounts read-only in a container such as this host.
DROP_IN = "/etc/systemd/system/docker.service.d/bed.conf"
WRITABLE = "[Service]\nExecStartPre=mount -o remount,bind,rw /proc/sys\n"
# Debian's archive cannot be reached, and apt goes on with what it has: at once, not after three more tries.
APT_CONFIG = "/etc/apt/apt.conf.d/bed"
ONCE = 'Acquire::Retries "0";\n'


@dataclass(frozen=True, slots=True, kw_only=True)
class Bases:
    """The base images of one distribution; ``prefers_official`` is the option `--official`."""

    client: docker.DockerClient
    distribution: Distribution
    prefers_official: bool

    @property
    def is_official(self) -> bool:
        """Whether they are made of the official image: on request, or because mmdebstrap has no suite for them."""
        return self.prefers_official or not self.distribution.suite

    def host(self, *more: str) -> str:
        """Return the image of a plain host with the packages ``more`` installed."""
        with self._explaining_an_end():
            if self.is_official:
                return official_image(self.client, self.distribution, *more)
            if self.distribution.family is Family.RPM:
                make = zypper_image if self.distribution.manager else rpm_image
                return make(self.client, self.distribution, *more)
            return base_image(self.client, system_recipe(self.distribution, *more))

    def docker_host(self) -> str:
        """Return the image of a plain host on which Docker can be installed and runs."""
        with self._explaining_an_end():
            if self.is_official:
                base = prepared_image(self.client, self.distribution, "apt.sh", SYSTEM, DOWNLOADED)
            else:
                base = base_image(self.client, docker_recipe(self.distribution))
            return with_engine(self.client, base)

    @contextlib.contextmanager
    def _explaining_an_end(self) -> Iterator[None]:
        try:
            yield
        except BuildError as error:
            if not self.distribution.has_ended or isinstance(error, NeedsRootError):
                raise
            name = self.distribution.name
            hint = f"{name} is past its end of life, and its archive may be gone: use another, as in --distro debian-13"
            raise BuildError(str(error), hint=hint) from error


def docker_recipe(distribution: Distribution) -> Recipe:
    """Return the recipe of a plain host, with Docker and what the packages depend on in apt's cache."""
    clean, download = DOWNLOAD
    # The last hook of PREPARE keeps Docker out of apt's sight.
    hooks = (*PREPARE[:-1], clean, download.replace(" ".join(DEPENDENCIES), " ".join(DOWNLOADED)))
    return Recipe(name=f"{distribution.name}-docker", suite=distribution.suite, include=SYSTEM, hooks=hooks)


def with_engine(client: docker.DockerClient, base: str) -> str:
    """Return the base, changed so that Docker runs in it."""

    def change(container: Container) -> None:
        prepare(container, f"mkdir -p {DROP_IN.rpartition('/')[0]}")
        put_bytes(container, DROP_IN, WRITABLE.encode())
        put_bytes(container, APT_CONFIG, ONCE.encode())

    return derived_image(client, base, "engine", key=[DROP_IN, WRITABLE, APT_CONFIG, ONCE], change=change)
