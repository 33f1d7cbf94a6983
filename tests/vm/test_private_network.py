"""Two machines make a cluster over a WireGuard link that comes up after their boot, and one of them has ufw."""

import inspect

import pytest

from tests.support.machines import wireguard
from tests.support.machines.hosts import (
    DIG,
    INSTALL_SECONDS,
    SETTLED_SECONDS,
    TINY,
    ask_check,
    ifupdown,
    load_tiny_image,
)
from tests.support.packages import ADDRESS
from tests.vm.conftest import boot

pytestmark = [pytest.mark.timeout(1800), pytest.mark.long, pytest.mark.sequence]
TUNNEL = ("10.99.0.1", "10.99.0.2")
SETTINGS = (
    {"HOST_INTERFACE": "wg0", "ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"},
    {"HOST_IP": "10.99.0.0/16", "RETRY_JOIN": TUNNEL[0], "OPEN_GOSSIP": "yes"},
)
# It exists only in the guests' own network.
PUBLIC = "198.51.101.7"
WEB = f"docker run --detach --restart always --name {{0}} --label SERVICE_NAME={{0}} {{1}} {TINY}"


@pytest.fixture(scope="module")
def guests(lab):
    plans = [
        lab.plan(name, number, distribution="debian-13", uplink=ifupdown(number), is_baked=True, settings=settings)
        for name, number, settings in zip(("first", "second"), (2, 3), SETTINGS, strict=True)
    ]
    both = [lab.guest(plan) for plan in plans]
    boot(both)
    return both


def connect(guests, own):
    guest, peer = guests[own], guests[1 - own]
    guest.put("/var/tmp/wireguard.py", inspect.getsource(wireguard))
    keys = f"{wireguard.KEYS[own][0]} {wireguard.KEYS[1 - own][1]}"
    guest.run(f"ip link add wg0 type wireguard && python3 -IB /var/tmp/wireguard.py wg0 {keys} {peer.address}")
    guest.run(f"ip address add {TUNNEL[own]}/24 dev wg0 && ip link set wg0 up")


def found(guest, item):
    return [each for each in ask_check(guest) if each["name"] == item]


def is_open(guest, address, port):
    return guest.run(f"curl --silent --max-time 5 http://{address}:{port}/ >/dev/null", check=False).returncode == 0


def resolves(guest, name, address):
    guest.wait_until(f"{DIG} @{ADDRESS} {name}.service.consul | grep -Fx {address}", SETTLED_SECONDS)


def test_consul_waits_for_the_link_and_takes_no_other_address(guests):
    for guest, place in zip(guests, ("on wg0", "in 10.99.0.0/16"), strict=True):
        guest.wait_until("journalctl -u consul | grep 'Consul is not started: this host has no IPv4'", 120)
        assert [each["text"].partition(" (HOST_")[0] for each in found(guest, "consul")] == [
            f"waits: this host has no IPv4 address {place} yet"
        ]
        assert guest.output("ss -Hltun 'sport = :8301'") == ""
    for own in (0, 1):
        connect(guests, own)
    resolves(guests[1], "consul", TUNNEL[0])
    for guest, address in zip(guests, TUNNEL, strict=True):
        assert set(guest.output("ss -Hltun 'sport = :8301' | awk '{print $5}'").split()) == {f"{address}:8301"}


def test_check_names_a_public_port_and_one_command_closes_it(guests):
    first, second = guests
    second.run(f"ip address add {PUBLIC}/24 dev eth0")
    first.run(f"ip route add {PUBLIC} dev eth0")
    load_tiny_image(second)
    second.run(WEB.format("web", "--publish 8080:80"))
    resolves(first, "web", TUNNEL[1])
    assert is_open(first, PUBLIC, 8080)
    (line,) = found(second, "exposure")
    assert (line["state"], line["text"].partition(": ")[2]) == ("warn", f"web at {PUBLIC} port 8080")
    second.run(f"{line['remedy'].partition(';')[0]} && systemctl restart docker", seconds=180)
    second.run("docker network create shop && " + WEB.format("shop", "--network shop --publish 8081:80"))
    second.run(WEB.format("proxy", "--network shop --label SERVICE_IGNORE=1 --publish 0.0.0.0:80:80"))
    resolves(first, "shop", TUNNEL[1])
    first.wait_until(lambda: all(is_open(first, TUNNEL[1], port) for port in (8080, 8081)), 30, what="both answer")
    assert [is_open(first, PUBLIC, port) for port in (8080, 8081, 80)] == [False, False, True]
    assert found(second, "exposure") == []


def test_containers_that_start_before_the_link_serve_when_it_is_up(guests):
    first, second = guests
    assert second.reboot() == "running", second.report()
    second.wait_until("[ $(docker ps --quiet | wc -l) = 3 ]", 120)
    connect(guests, 1)
    for name, port in (("web", 8080), ("shop", 8081)):
        resolves(first, name, TUNNEL[1])
        assert is_open(first, TUNNEL[1], port)


def test_check_names_what_ufw_keeps_from_containers_and_its_remedy_works(guests):
    second = guests[1]
    second.run("apt-get install --yes --no-install-recommends ufw", seconds=INSTALL_SECONDS)
    rules = ("allow 51820/udp", "allow in on wg0", f"allow to {ADDRESS}", "--force enable")
    second.run(" && ".join(f"ufw {rule}" for rule in rules), seconds=180)
    request = f"docker exec {{}} /bin/busybox timeout 5 /bin/busybox nc {TUNNEL[1]} 8081 -e /bin/busybox true"
    assert [second.run(request.format(name), check=False).returncode != 0 for name in ("web", "shop")] == [True, True]
    remedies = set()
    for _ in range(2):
        (line,) = found(second, "container")
        assert f"cannot connect to this host's service shop at {TUNNEL[1]}:8081: packets are dropped" in line["text"]
        remedies.add(line["remedy"])
        second.run(line["remedy"])
    assert remedies == {f"ufw allow in on {bridge} to {TUNNEL[1]}" for bridge in ("docker0", "br-+")}
    assert [each["state"] for each in found(second, "container")] == ["ok"]
    for name in ("web", "shop"):
        second.run(request.format(name))
