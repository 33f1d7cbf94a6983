"""The namespaces in which the guard's tests run."""

from collections.abc import Iterator

import pytest

from tests.host.conftest import FakeHost
from tests.host.firewall.common import sysctl
from tests.host.wires import Network, ip, make_network


@pytest.fixture
def network() -> Iterator[Network]:
    with make_network() as made:
        yield made


@pytest.fixture
def routed(host: FakeHost, network: Network) -> Network:
    """Give a host that forwards what its containers send to a neighbour, and sees its own sockets."""
    ip("route", "add", "default", "via", "10.99.0.1", netns=network.neighbour)
    sysctl(network.host, "net.ipv4.ip_forward=1")
    (host.root / "proc").mkdir(exist_ok=True)
    (host.root / "proc/net").symlink_to("/proc/self/net")
    return network
