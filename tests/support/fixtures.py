"""Fixtures that more than one suite of stories starts from."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import docker
import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed.bed import Bed, allow_many_hosts, test_network
from consul_docker_host.testbed.engine import running_engine
from devtools.runner.results import needs_reason
from tests.support.keep import kept_if_failed


@pytest.fixture(scope="session")
def engine() -> Iterator[docker.DockerClient]:
    """Give the engine of the run."""
    with contextlib.ExitStack() as stack:
        try:
            client = stack.enter_context(running_engine())
        except BuildError as error:
            pytest.skip(f"{needs_reason(['engine'])}: {error}")
        yield client


@pytest.fixture(scope="session")
def bed(engine: docker.DockerClient) -> Iterator[Bed]:
    """Give the network of this process, and hosts in it."""
    allow_many_hosts()
    with test_network(engine) as network:
        yield Bed(client=engine, network=network, around=kept_if_failed)
