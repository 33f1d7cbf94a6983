"""The hosts of the suite, which boot once and serve all tests."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from consul_docker_host.testbed.images import base_image
from tests.clients.hosts import DEBIAN, RECIPE, Setups, clients_image, set_up
from tests.clients.table import PLAIN, SETUPS
from tests.support.containers.settled import ready_image, settled_image
from tests.support.containers.upstream import running_upstream
from tests.support.fixtures import engine, lab
from tests.support.packages import Installer, built_package

__all__ = ["engine", "lab"]  # pytest finds fixtures here


@pytest.fixture(scope="session")
def setups(engine, lab):
    """Give the four hosts, ready for clients."""
    plain, name = clients_image(engine), f"{DEBIAN.name}-clients"
    installer = Installer(package=built_package(DEBIAN.family), family=DEBIAN.family)
    settled = settled_image(lab, ready_image(lab, plain, name, installer), name, installer)
    with contextlib.ExitStack() as stack:
        upstream = stack.enter_context(running_upstream(engine, lab.network, base_image(engine, RECIPE), DEBIAN.family))
        hosts = [
            stack.enter_context(
                lab.host(
                    plain if setup == PLAIN else settled, name=f"clients-{setup}", resolv_conf=upstream.resolv_conf
                )
            )
            for setup in SETUPS
        ]
        with ThreadPoolExecutor() as pool:
            found = dict(zip(SETUPS, pool.map(set_up, hosts, SETUPS), strict=True))
        yield Setups(hosts=hosts, locations=found)
