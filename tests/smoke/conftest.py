"""The two images of the smoke tests."""

import pytest

from consul_docker_host.testbed.bases import with_engine
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.images import base_image
from consul_docker_host.testbed.smoke import DEB, RPM, WITH_DOCKER
from tests.deploy.kit import ssh_image
from tests.support.fixtures import engine, lab
from tests.support.schedule import pytest_xdist_make_scheduler

__all__ = ["engine", "lab", "pytest_xdist_make_scheduler"]  # pytest finds fixtures and hooks here


def image_of(lab, distribution):
    """Return the image of a host with Consul and sshd, and without our dependencies; Debian's also runs Docker."""
    if distribution.family is Family.RPM:
        return ssh_image(lab, distribution.name)
    return with_engine(lab.client, consul_image(lab.client, base_image(lab.client, WITH_DOCKER), distribution))


@pytest.fixture(scope="module", params=[DEB, RPM], ids=lambda distribution: distribution.name)
def distribution(request):
    return request.param
