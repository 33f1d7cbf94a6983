"""The base images of the smoke tests, which a first run makes while it gets Consul."""

import contextlib
from dataclasses import replace

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed.distributions import select
from consul_docker_host.testbed.images import SSHD, cached_tar, recipe_lock, system_recipe
from consul_docker_host.testbed.rpm import rpm_recipe

(DEB,), (RPM,) = select("debian-13"), select("rpm-12")
WITH_DOCKER = replace(system_recipe(DEB, *SSHD, "docker.io", "docker-cli", "busybox-static"), name="smoke")


def make_tars() -> None:
    """Put the tars of both images into the cache. A test that needs a missing one tries again, and reports why."""
    for recipe in (WITH_DOCKER, rpm_recipe(RPM, *SSHD)):
        with contextlib.suppress(BuildError), recipe_lock(recipe):
            cached_tar(recipe)
