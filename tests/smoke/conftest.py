"""The two images of the smoke tests."""

import pytest

from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.images import base_image
from consul_docker_host.testbed.smoke import DEB, RPM, WITH_DOCKER
from consul_docker_host.testbed.with_docker import with_engine
from tests.deploy.kit import ssh_image
from tests.support.fixtures import bed, engine
from tests.support.schedule import pytest_xdist_make_scheduler

__all__ = ["bed", "engine", "pytest_xdist_make_scheduler"]  # pytest finds fixtures and hooks here


def image_of(bed, distribution):
    """Return the image of a host with Consul and sshd, and without our dependencies; Debian's also runs Docker."""
    if distribution.family is Family.RPM:
        return ssh_image(bed, distribution.name)
    return with_engine(bed.client, consul_image(bed.client, base_image(bed.client, WITH_DOCKER), distribution))


@pytest.fixture(scope="module", params=[DEB, RPM], ids=lambda distribution: distribution.name)
def distribution(request):
    return request.param
