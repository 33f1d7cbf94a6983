"""At the cluster's address, a private port admits private sources, the host's containers and the cluster's members."""

import json
import subprocess

import pytest

from tests.host.conftest import needs_root
from tests.host.firewall.common import BRIDGE, GUARD, attach
from tests.host.wires import ip

pytestmark = needs_root
STATE = "var/lib/consul-docker-host"
PORTS = [["db", "tcp", "5432-5433", "5432-5433"], ["web", "tcp", "", "80"]]
MEMBER, STRANGER = "203.0.113.7", "203.0.113.8"
# Nothing listens, so an answer is a refusal.
CONNECT = """
import socket, sys
from concurrent.futures import ThreadPoolExecutor
def ask(source):
    try:
        socket.create_connection((sys.argv[1], int(sys.argv[2])), 1.5, (source, 0))
    except (ConnectionRefusedError, TimeoutError) as error:
        return isinstance(error, ConnectionRefusedError)
print(*(each for each, answers in zip(sys.argv[3:], ThreadPoolExecutor(16).map(ask, sys.argv[3:])) if answers))
"""


@pytest.fixture
def admitted(host, routed):
    """Give a function that loads the rules, and returns the sources from which the neighbour reaches a port."""
    host.write("run/systemd/container", "lxc\n")
    host.write(f"{STATE}/shop.ports", json.dumps(PORTS))
    host.replace("systemctl", "exit 1")
    for netns, device, number in ((routed.host, "uplink", 1), (routed.neighbour, "up0", 2)):
        ip("address", "add", f"2001:db8:1::{number}/64", "dev", device, "nodad", netns=netns)
    ip("route", "add", "default", "via", "10.99.0.2", netns=routed.host)
    ip("route", "add", "default", "via", "2001:db8:1::2", netns=routed.host)

    def find(*sources, address="10.99.0.1", port=5432, settings=""):
        host.configure(f"HOST_IP={address}\n{settings}\n")
        host.call(GUARD, "up", netns=routed.host)
        host.call(GUARD, "check", netns=routed.host)
        for source in sources:
            ip("address", "replace", source, "dev", "up0", *["nodad"] * (":" in source), netns=routed.neighbour)
        argv = ["ip", "netns", "exec", routed.neighbour, "python3", "-c", CONNECT, address, str(port), *sources]
        return subprocess.run(argv, check=True, capture_output=True, text=True).stdout.split()

    return find


@pytest.mark.parametrize(
    ("address", "inside", "outside"),
    [
        (
            "10.99.0.1",
            ["10.1.2.3", "172.31.255.1", "192.168.7.7", "100.64.0.1", "100.127.255.1", MEMBER],
            ["172.32.0.1", "100.128.0.1", STRANGER],
        ),
        ("2001:db8:1::1", ["fd7a:115c:a1e0::1", "2001:db8::7"], ["2001:db8::8", "2001:db8:1::9"]),
    ],
    ids=["IPv4", "IPv6"],
)
def test_a_port_admits_private_sources_and_members(host, admitted, address, inside, outside):
    host.write(f"{STATE}/shop.restricted", json.dumps(PORTS))
    host.write(f"{STATE}/members.json", json.dumps({MEMBER: 0, "2001:db8::7": 0}))
    assert admitted(*inside, *outside, address=address) == inside
    assert admitted(*outside, address=address, port=8080) == outside


def test_a_container_with_a_public_address_reaches_a_port(host, routed, admitted):
    host.write(f"{STATE}/shop.restricted", json.dumps(PORTS))
    routed.connect(routed.container, "veth1", master=BRIDGE, subnet="198.51.100")
    ip("route", "add", "default", "via", "198.51.100.1", netns=routed.container)
    assert admitted(STRANGER) == []
    assert routed.reaches(routed.container, "10.99.0.1", 5432)


def test_the_ports_of_the_last_release_stay_open_until_the_setting_closes_them(host, routed, admitted):
    attach(routed, BRIDGE)
    host.write(f"{STATE}/shop.restricted", json.dumps([["db", "tcp", "5433", "5433"]]))
    chosen = [["ip", "tcp", "32768"], ["ip", "tcp", "32769", "restricted"]]
    host.write(f"{STATE}/ports.seen", json.dumps(["", chosen, []]))
    assert [port for port in (5432, 5433, 32768, 32769) if admitted(STRANGER, port=port)] == [5432, 32768]
    assert admitted(STRANGER, "10.1.2.3", settings="FORMER_PORTS=closed") == ["10.1.2.3"]


def test_a_network_without_a_route_to_public_addresses_keeps_no_port_open(host, routed, admitted):
    assert admitted(STRANGER) == [STRANGER]
    assert "proto-dst 5432-5433 return" in host.read(f"{STATE}/guard.nft")
    for family in ("-4", "-6"):
        ip(family, "route", "delete", "default", netns=routed.host)
    host.call(GUARD, "heal", netns=routed.host)
    assert "proto-dst 5432-5433 return" not in host.read(f"{STATE}/guard.nft")
