"""The registrar publishes only an address and a port at which other hosts reach a container."""

import socket
from typing import Any

import pytest

from host_program.containers.registrar.contract import Published, describe
from host_program.containers.registrar.options import read_options
from host_program.settings import load_host
from tests.host.conftest import FakeHost
from tests.host.containers.test_registrar import container

ROUTES = (
    ("eth0", "0.0.0.0", "0.0.0.0"),  # noqa: S104 - a row of a table
    ("eth0", "10.0.0.0", "255.255.255.0"),
    ("eth1", "172.20.0.0", "255.255.0.0"),
    ("docker0", "172.17.0.0", "255.255.0.0"),
    ("br-0123456789ab", "172.18.0.0", "255.255.0.0"),
    ("dummy1", "192.0.2.0", "255.255.255.0"),
)


def published(host: FakeHost, one: dict[str, Any], own: str = "10.0.0.1") -> Published:
    rows = [(name, *(socket.inet_aton(each)[::-1].hex().upper() for each in route)) for name, *route in ROUTES]
    lines = [f"{name}\t{network}\t00000000\t0001\t0\t0\t0\t{mask}\t0\t0\t0\n" for name, network, mask in rows]
    host.write("proc/self/net/route", "".join(["Iface\tDestination\n", *lines]))
    host.configure(f"HOST_IP={own}\n")
    return describe(one, read_options(load_host(str(host.root))))


def bound_at(*addresses: str) -> dict[str, Any]:
    one = container(ports={"80/tcp": [{"HostIp": each, "HostPort": "8080"} for each in addresses]})
    one["NetworkSettings"]["Networks"] = {"own": {"Gateway": "172.30.0.1", "IPv6Gateway": "fd00:30::1"}}
    return one


@pytest.mark.parametrize(
    "address", ["127.0.0.1", "169.254.1.1", "fe80::1", "172.17.0.1", "172.18.0.1", "172.30.0.1", "fd00:30::1"]
)
def test_an_address_that_only_its_own_host_reaches_is_not_published(host: FakeHost, address: str) -> None:
    reason = f"port 80 is published only at {address}, which other hosts do not reach"
    assert published(host, bound_at(address)) == ((), (reason,))


@pytest.mark.parametrize("address", ["10.0.0.1", "10.0.0.2", "172.20.0.5", "192.0.2.7", "2001:db8::1"])
def test_any_other_address_of_the_host_is_published(host: FakeHost, address: str) -> None:
    assert [each.address for each in published(host, bound_at("172.17.0.1", address)).services] == [address]


def test_a_bridges_address_is_published_if_the_cluster_knows_the_host_by_it(host: FakeHost) -> None:
    assert [each.address for each in published(host, bound_at("172.17.0.1"), "172.17.0.1").services] == ["172.17.0.1"]


@pytest.mark.parametrize(
    ("given", "labels", "services"),
    [
        ([], {}, [("app", 80)]),
        (["3000/tcp"], {}, [("app", 3000)]),
        ([], {"SERVICE_PORTS": "3000"}, [("app", 3000)]),
        (["3000/tcp"], {"SERVICE_PORTS": "53/udp"}, [("app-53", 53), ("app-3000", 3000)]),
        (["3000/tcp"], {"SERVICE_80_NAME": "site"}, [("site", 80), ("app-3000", 3000)]),
    ],
)
def test_in_the_hosts_network_the_users_ports_override_those_of_the_image(
    host: FakeHost, given: list[str], labels: dict[str, str], services: list[tuple[str, int]]
) -> None:
    one = container(ports={}, image="app", **labels)
    one["Config"]["ExposedPorts"] = {"80/tcp": {}}
    # Docker maps no port here, so the program listens at its own.
    one["HostConfig"] = {"NetworkMode": "host", "PortBindings": {each: [{"HostPort": "8000"}] for each in given}}
    assert [(each.name, each.port) for each in published(host, one).services] == services
