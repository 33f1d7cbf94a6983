"""Fixtures of the deploy scenarios: the lab of the install scenarios, and a fleet for each file."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.lab import Lab
from tests.deploy.kit import Fleet, fleet_of, ready_ssh_image, ssh_image
from tests.install.conftest import engine, lab
from tests.support.schedule import pytest_xdist_make_scheduler

__all__ = ["engine", "lab", "pytest_xdist_make_scheduler"]  # pytest finds fixtures and hooks here


@pytest.fixture(scope="module")
def fleet(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fleet]:
    """Give one server and two clients, each of another distribution, with nothing of ours on them.

    The deploy installs on the server what the package depends on; it takes minutes to do so on all of them.
    """
    images = (
        ("server", ssh_image(lab, "debian-12")),
        ("client-deb", ready_ssh_image(lab, "debian-13")),
        ("client-rpm", ready_ssh_image(lab, "rpm-12")),
    )
    with fleet_of(lab, tmp_path_factory.mktemp("fleet"), *images) as running:
        yield running
