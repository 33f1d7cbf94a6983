"""Choose where the base images of a distribution come from: mmdebstrap, or its official image."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

import docker

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed import NeedsRootError
from consul_docker_host.testbed.distributions import Distribution, Family
from consul_docker_host.testbed.images import base_image, system_recipe
from consul_docker_host.testbed.official import official_image
from consul_docker_host.testbed.rpm import rpm_image, zypper_image
from consul_docker_host.testbed.with_docker import docker_image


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
            return docker_image(self.client, self.distribution, is_official=self.is_official)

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
