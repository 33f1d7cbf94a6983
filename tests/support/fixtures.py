"""Fixtures that more than one suite of scenarios starts from."""

import contextlib
from collections.abc import Iterator

import docker
import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed.engine import running_engine
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab, allow_many_hosts, test_network
from tests.support.keep import kept_if_failed
from tests.support.tested_consul import assert_version
from tools.runner.results import needs_reason


@pytest.fixture(scope="session")
def engine() -> Iterator[docker.DockerClient]:
    """Give the engine of the run."""
    with contextlib.ExitStack() as stack:
        try:
            client = stack.enter_context(running_engine())
        except BuildError as error:
            pytest.skip(f"{needs_reason(['engine'])}: {error}")
        yield client


@contextlib.contextmanager
def _around(host: Host) -> Iterator[None]:
    with kept_if_failed(host):
        assert_version(host, image=host.container.attrs["Image"])
        yield


@pytest.fixture(scope="session")
def lab(engine: docker.DockerClient) -> Iterator[Lab]:
    """Give the network of this process, and hosts in it."""
    allow_many_hosts()
    with test_network(engine) as network:
        yield Lab(client=engine, network=network, around=_around)
