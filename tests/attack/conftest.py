"""Fixtures of the attack scenarios: a host with the package, and an attacker on it.

The scenarios of one file go to one worker, in their order, because they share a host.
"""

from collections.abc import Iterator

import docker
import pytest

from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import Distribution, select
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import base_image, system_recipe
from consul_docker_host.testbed.lab import Lab
from tests.support.containers.namespace import CONTAINER, GONE
from tests.support.containers.settled import ready_image, settled_image
from tests.support.fixtures import engine, lab
from tests.support.packages import Installer, built_package, wait_for_consul
from tests.support.schedule import pytest_xdist_make_scheduler

__all__ = ["engine", "lab", "pytest_xdist_make_scheduler"]  # pytest finds fixtures and hooks here

RESOLV_CONF = "# written by hand\nnameserver 192.0.2.53\n"


@pytest.fixture(scope="session")
def distribution() -> Distribution:
    """Give the distribution of the attacked hosts."""
    (chosen,) = select("debian-13", is_long=False)
    return chosen


@pytest.fixture(scope="session")
def installer(distribution: Distribution) -> Installer:
    """How the distribution installs and removes the package."""
    return Installer(package=built_package(distribution.family), family=distribution.family)


@pytest.fixture(scope="session")
def ready(lab: Lab, engine: docker.DockerClient, distribution: Distribution, installer: Installer) -> str:
    """Give the image of a host with Consul on which all that the package depends on is installed."""
    base = base_image(engine, system_recipe(distribution))
    return ready_image(lab, consul_image(engine, base, distribution), distribution.name, installer)


@pytest.fixture(scope="session")
def settled(lab: Lab, ready: str, distribution: Distribution, installer: Installer) -> str:
    """Give the image of a host with the package that has been a cluster of one."""
    return settled_image(lab, ready, distribution.name, installer)


@pytest.fixture(scope="module")
def server(lab: Lab, settled: str) -> Iterator[Host]:
    """Give a host with the package, as a cluster of one."""
    with lab.host(settled, name="victim", resolv_conf=RESOLV_CONF) as host:
        wait_for_consul(host)
        yield host


@pytest.fixture(scope="module")
def app(server: Host) -> Iterator[str]:
    """Give the prefix of a command that runs in a container of the host."""
    server.run(f"set -e\n{CONTAINER}")
    yield "ip netns exec app"
    server.run(GONE)
