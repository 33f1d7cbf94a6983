"""A restart keeps the agent at its address for as long as the host has that address."""

import json

import pytest

from host_program.consul.advertise import DEFAULT_ROUTE
from tests.host.conftest import SCRIPTS, needs_root
from tests.host.existing import DATA, SITE, existing_host
from tests.host.inplace import run_in_place

pytestmark = [needs_root, pytest.mark.slow]

STATE = "mount -t tmpfs state /var/lib && mkdir /var/lib/consul-docker-host"
OURS = "ip address add 169.254.1.1/32 dev lo"
START = f"/{SCRIPTS}/render consul >/dev/null; cat /run/consul-docker-host/base.d/address.json 2>/dev/null || echo {{}}"
SETTINGS = "/etc/default/consul-docker-host"


def interface(name, address):
    return f"ip link add {name} type bridge && ip address add {address} dev {name} && ip link set {name} up"


FIRST, SECOND = interface("up0", "10.9.8.7/24"), interface("up1", "10.5.5.5/24")
IPV6 = "ip address add fd00:16::5/64 dev up0 nodad && ip route add default via fd00:16::1"
BY_FIRST, BY_SECOND = (f"ip route replace default via {gateway}" for gateway in ("10.9.8.1", "10.5.5.1"))
# What happens before each start, and the address of that start.
SCENARIOS = {
    "a second interface appears": [(f"{FIRST}; {IPV6}", "10.9.8.7"), (SECOND, "10.9.8.7")],
    "an IPv6 host gets IPv4": [
        (f"{FIRST}; ip address flush dev up0; {IPV6}", "fd00:16::5"),
        (f"{SECOND}; {BY_SECOND}", "fd00:16::5"),
    ],
    "the default route moves, then the address goes": [
        (f"{FIRST}; {BY_FIRST}", DEFAULT_ROUTE),
        (f"{SECOND}; {BY_SECOND}", "10.9.8.7"),
        ("ip link delete up0; sysctl -qw net.ipv4.ip_nonlocal_bind=1", DEFAULT_ROUTE),
        (f"{FIRST}; {BY_FIRST}", "10.5.5.5"),
    ],
    "the default route goes": [
        (f"{FIRST}; {SECOND}; {BY_SECOND}", DEFAULT_ROUTE),
        ("ip route del default", "10.5.5.5"),
    ],
    "HOST_IP moves the agent, and so does its removal": [
        (f"{FIRST}; {BY_FIRST}", DEFAULT_ROUTE),
        (f"{SECOND}; {BY_SECOND}; echo HOST_IP=10.9.8.7 >{SETTINGS}", None),
        (f": >{SETTINGS}", DEFAULT_ROUTE),
    ],
}


@pytest.mark.parametrize("steps", SCENARIOS.values(), ids=SCENARIOS)
def test_the_address_of_each_start(host, steps):
    host.replace("systemctl", "exit 0")
    script = "; ".join(["set -e", STATE, OURS, *(f"{change}; {START}" for change, _ in steps)])
    starts = [json.loads(line).get("bind_addr") for line in run_in_place(host, script).stdout.splitlines()]
    assert starts == [address for _, address in steps]


def test_check_finds_a_server_that_has_only_an_ipv6_address(host):
    with existing_host(host) as existing:
        existing.run("ip address add fd00:16::5/128 dev lo nodad")
        server = "server = true\nbootstrap = true\nperformance { raft_multiplier = 1 }\ndisable_update_check = true\n"
        existing.put(SITE, f'{server}data_dir = "{DATA}"\nbind_addr = "fd00:16::5"\n')
        existing.restart()
        item = existing.check()["dns"]
        assert (item["state"], item["text"]) == ("ok", "Consul's DNS answers at port 8600")
