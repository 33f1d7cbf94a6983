"""The interface with its address is made where nobody else makes it, and only what we made goes again."""

import os
import subprocess
from collections.abc import Iterator

import pytest

from tests.host.conftest import FakeHost, needs_root
from tests.host.wires import ip, make_network

LINK = "usr/lib/consul-docker-host/link"
NETDEV = "usr/lib/systemd/network/95-consul-docker-host.netdev"
NETNS = f"cdh-link-{os.getpid()}"  # apart from other workers


@pytest.fixture
def netns() -> Iterator[str]:
    subprocess.run(["ip", "netns", "delete", NETNS], check=False, capture_output=True)
    subprocess.run(["ip", "netns", "add", NETNS], check=True)
    yield NETNS
    subprocess.run(["ip", "netns", "delete", NETNS], check=True)


def addresses(netns: str) -> str:
    argv = ["ip", "-n", netns, "-4", "-o", "address", "show", "dev", "dummy0"]
    return subprocess.run(argv, check=False, capture_output=True, text=True).stdout


@needs_root
def test_up_makes_interface_and_address_once(host: FakeHost, netns: str) -> None:
    host.call(LINK, "check", netns=netns, code=1)
    host.call(LINK, "up", netns=netns)
    host.call(LINK, "up", netns=netns)
    assert addresses(netns).count("169.254.1.1/32") == 1
    host.call(LINK, "check", netns=netns)


@needs_root
@pytest.mark.parametrize(
    "harm", [["link", "delete", "dummy0"], ["address", "flush", "dev", "dummy0"], ["link", "set", "dummy0", "down"]]
)
def test_heal_puts_back_what_was_taken_and_is_silent_otherwise(host: FakeHost, netns: str, harm: list[str]) -> None:
    host.call(LINK, "up", netns=netns)
    assert host.call(LINK, "heal", netns=netns).stdout == ""
    subprocess.run(["ip", "-n", netns, *harm], check=True)
    assert "was restored" in host.call(LINK, "heal", netns=netns).stdout
    host.call(LINK, "check", netns=netns)


@needs_root
def test_down_takes_what_we_made(host: FakeHost, netns: str) -> None:
    host.call(LINK, "up", netns=netns)
    host.call(LINK, "down", netns=netns)
    assert subprocess.run(["ip", "-n", netns, "link", "show", "dummy0"], check=False, capture_output=True).returncode


@needs_root
def test_programs_that_still_ask_at_our_address_are_refused_at_once(host: FakeHost, netns: str) -> None:
    route = ["ip", "-n", netns, "route", "show", "type", "prohibit"]
    host.call(LINK, "up", netns=netns)
    host.call(LINK, "down", netns=netns)
    assert b"169.254.1.1" in subprocess.run(route, check=True, capture_output=True).stdout
    assert host.call(LINK, "user", netns=netns).stdout == ""
    host.call(LINK, "up", netns=netns)
    host.call(LINK, "check", netns=netns)


@needs_root
def test_containers_whose_gateway_has_our_address_reach_it_after_a_removal(host: FakeHost) -> None:
    """Whoever installs Calico removes this package, because both use the address."""
    with make_network() as network:
        ip("link", "add", "docker0", "type", "bridge", netns=network.host)
        ip("route", "add", "default", "via", "10.99.0.2", netns=network.host)
        ip(
            "link",
            "add",
            "cali1",
            "type",
            "veth",
            "peer",
            "name",
            "eth0",
            "netns",
            network.container,
            netns=network.host,
        )
        ip("link", "set", "cali1", "up", netns=network.host)
        ip("route", "add", "10.65.0.2", "dev", "cali1", netns=network.host)
        for key in ("ip_forward", "conf/cali1/proxy_arp"):
            write = f"echo 1 >/proc/sys/net/ipv4/{key}"
            subprocess.run(["ip", "netns", "exec", network.host, "sh", "-c", write], check=True)
        ip("address", "add", "10.65.0.2/32", "dev", "eth0", netns=network.container)
        ip("link", "set", "eth0", "up", netns=network.container)
        ip("route", "add", "169.254.1.1", "dev", "eth0", netns=network.container)
        ip("route", "add", "default", "via", "169.254.1.1", netns=network.container)
        host.write("run/consul-docker-host/address-made", "")

        host.call(LINK, "down", netns=network.host)

        assert network.reaches(network.container, "10.99.0.1")


@needs_root
def test_an_interface_of_the_administrator_stays_without_our_address(host: FakeHost, netns: str) -> None:
    subprocess.run(["ip", "-n", netns, "link", "add", "dummy0", "type", "bridge"], check=True)
    subprocess.run(["ip", "-n", netns, "address", "add", "10.9.9.9/32", "dev", "dummy0"], check=True)
    host.call(LINK, "up", netns=netns)
    host.call(LINK, "down", netns=netns)
    assert "10.9.9.9/32" in addresses(netns)
    assert "169.254.1.1" not in addresses(netns)


@needs_root
def test_an_address_that_somebody_added_to_our_interface_stays(host: FakeHost, netns: str) -> None:
    host.call(LINK, "up", netns=netns)
    subprocess.run(["ip", "-n", netns, "address", "add", "10.9.9.9/32", "dev", "dummy0"], check=True)
    host.call(LINK, "down", netns=netns)
    assert "10.9.9.9/32" in addresses(netns)
    assert "169.254.1.1" not in addresses(netns)


@needs_root
def test_an_interface_of_the_administrators_is_left_alone_from_the_first_installation_on(
    host: FakeHost, netns: str
) -> None:
    """Their scripts remove and create it, which fails if we create it in between, or before them at a boot."""
    create = ["ip", "-n", netns, "link", "add", "dummy0", "type", "bridge"]
    subprocess.run(create, check=True)
    host.write("etc/systemd/network/site.network", "")
    host.call(LINK, "place", netns=netns)
    host.call(LINK, "up", netns=netns)
    assert "169.254.1.1" not in on(netns, "dummy0")
    assert "169.254.1.1/32" in on(netns, "consul0")
    subprocess.run(["ip", "-n", netns, "link", "delete", "dummy0"], check=True)
    assert host.call(LINK, "heal", netns=netns).stdout == ""
    subprocess.run(create, check=True)
    # systemd-networkd must not create it from our file at a boot.
    assert (host.root / "etc/systemd/network/95-consul-docker-host.netdev").is_symlink()
    host.call(LINK, "place", netns=netns)
    host.call(LINK, "down", netns=netns)
    assert "169.254.1.1" not in on(netns, "consul0")
    assert [file.name for file in (host.root / "etc/systemd/network").iterdir()] == ["site.network"]
    subprocess.run(["ip", "-n", netns, "link", "show", "dummy0"], check=True)


@needs_root
def test_our_own_interface_is_not_taken_for_the_administrators(host: FakeHost, netns: str) -> None:
    host.call(LINK, "up", netns=netns)
    host.call(LINK, "place", netns=netns)
    host.call(LINK, "up", netns=netns)
    assert "169.254.1.1/32" in on(netns, "dummy0")
    assert on(netns, "consul0") == ""


@needs_root
def test_our_interface_has_a_carrier_and_as_a_dummy_the_mac_that_networkd_knows(host: FakeHost, netns: str) -> None:
    mac = next(line for line in host.read(NETDEV).splitlines() if line.startswith("MACAddress=")).partition("=")[2]
    host.call(LINK, "up", netns=netns)
    shown = subprocess.check_output(["ip", "-d", "-n", netns, "link", "show", "dummy0"], text=True)
    assert "LOWER_UP" in shown
    assert (f"link/ether {mac} " in shown) is ("dummy" in shown.split())


@needs_root
def test_an_interface_that_networkd_created_from_our_file_is_ours(host: FakeHost, netns: str) -> None:
    mac = next(line for line in host.read(NETDEV).splitlines() if line.startswith("MACAddress=")).partition("=")[2]
    subprocess.run(["ip", "-n", netns, "link", "add", "dummy0", "address", mac, "type", "bridge"], check=True)
    host.call(LINK, "place", netns=netns)
    host.call(LINK, "up", netns=netns)
    assert "169.254.1.1/32" in on(netns, "dummy0")


def test_a_profile_of_networkmanager_for_an_interface_of_this_name_stays_in_effect(host: FakeHost) -> None:
    hiding = host.root / "etc/NetworkManager/conf.d/consul-docker-host.conf"
    host.write("etc/NetworkManager/system-connections/lan.nmconnection", "[connection]\ninterface-name=eth0\n")
    host.call(LINK, "place")
    assert not hiding.exists()
    host.write("etc/NetworkManager/system-connections/own.nmconnection", "[connection]\ninterface-name=dummy0\n")
    host.call(LINK, "place")
    assert hiding.read_text() == ""
    host.call(LINK, "down")
    assert not hiding.exists()


MARK = "var/lib/consul-docker-host/on-loopback"


def on(netns: str, interface: str) -> str:
    argv = ["ip", "-n", netns, "-4", "-o", "address", "show", "dev", interface]
    return subprocess.run(argv, check=False, capture_output=True, text=True).stdout


@needs_root
def test_the_address_moves_to_the_loopback_interface_and_goes_from_there(host: FakeHost, netns: str) -> None:
    host.call(LINK, "up", netns=netns)
    host.write(MARK, "")
    host.call(LINK, "check", netns=netns, code=1)

    host.call(LINK, "up", netns=netns)

    assert "169.254.1.1/32" in on(netns, "lo")
    assert "169.254.1.1" not in on(netns, "dummy0")
    host.call(LINK, "check", netns=netns)
    host.call(LINK, "down", netns=netns)
    assert "169.254.1.1" not in on(netns, "lo")
    assert on(netns, "dummy0") == ""
    assert not (host.root / MARK).exists()


@needs_root
def test_an_address_on_the_usual_interface_is_taken_away_again(host: FakeHost, netns: str) -> None:
    host.write(MARK, "")
    host.call(LINK, "up", netns=netns)
    for argv in (["link", "add", "dummy0", "type", "bridge"], ["address", "add", "169.254.1.1/32", "dev", "dummy0"]):
        subprocess.run(["ip", "-n", netns, *argv], check=True)

    assert "lo with 169.254.1.1 was restored" in host.call(LINK, "heal", netns=netns).stdout

    assert "169.254.1.1" not in on(netns, "dummy0")
    assert "169.254.1.1/32" in on(netns, "lo")


@needs_root
def test_an_administrators_own_address_of_the_loopback_interface_stays(host: FakeHost, netns: str) -> None:
    host.write(MARK, "")
    subprocess.run(["ip", "-n", netns, "address", "add", "169.254.1.1/32", "dev", "lo"], check=True)
    host.call(LINK, "up", netns=netns)
    host.call(LINK, "down", netns=netns)
    assert "169.254.1.1/32" in on(netns, "lo")


# Hosts on which something else uses our address: `ip` commands after those of a plain host, and what is said of them.
PLAIN = (
    "link set lo up",
    "link add eth0 type veth peer name eth1",
    "link set eth0 up",
    "link set eth1 up",
    "address add 10.5.0.2/24 dev eth0",
)
USERS = {
    "a plain host": ((), ""),
    "the link-local network": (("route add 169.254.0.0/16 dev eth0",), ""),
    "the network of OVN-Kubernetes": (("route add 169.254.0.0/17 dev eth0",), ""),
    "a default route of a VPN": (("route add default dev eth1 table 51820",), ""),
    "the network of a bridge of containers": (
        ("link add br9 type bridge", "link set br9 up", "address add 169.254.1.1/24 dev br9"),
        "",
    ),
    "Docker with bip: 169.254.0.1/16": (
        ("link add docker0 type bridge", "link set docker0 up", "address add 169.254.0.1/16 dev docker0"),
        "",
    ),
    "Docker with bip: 169.254.123.1/24": (
        ("link add docker0 type bridge", "link set docker0 up", "address add 169.254.123.1/24 dev docker0"),
        "",
    ),
    "a network of Docker whose gateway has our address": (
        (
            "link add br-0123456789ab type bridge",
            "link set br-0123456789ab up",
            "address add 169.254.1.1/24 dev br-0123456789ab",
        ),
        "",
    ),
    "a bridge that took an address by itself": (
        ("link add br0 type bridge", "link set br0 up", "address add 169.254.7.7/16 dev br0"),
        "",
    ),
    "a provider's gateway": (("route add default via 169.254.1.1 dev eth0 onlink",), "it is the gateway of eth0"),
    "one of two gateways": (
        ("route add default table 7 nexthop via 10.5.0.1 dev eth0 nexthop via 169.254.1.1 dev eth1 onlink",),
        "it is the gateway of eth1",
    ),
    "a BGP neighbour behind a tunnel": (("address add 169.254.1.2/30 dev eth1",), "eth1 leads to 169.254.1.0/30"),
    "the other end of a tunnel": (
        ("address add 169.254.1.2 peer 169.254.1.1 dev eth1",),
        "eth1 leads to 169.254.1.1",
    ),
    "a network that this host serves": (("address add 169.254.1.1/24 dev eth1",), "eth1 leads to 169.254.1.0/24"),
}


@needs_root
@pytest.mark.parametrize("name", USERS)
def test_another_use_of_the_address_is_found(host: FakeHost, netns: str, name: str) -> None:
    commands, user = USERS[name]
    for command in (*PLAIN, *commands):
        subprocess.run(["ip", "-n", netns, *command.split()], check=True)
    assert host.call(LINK, "user", netns=netns).stdout.strip() == user


@needs_root
def test_a_container_that_has_the_address_or_may_get_it_is_found(host: FakeHost) -> None:
    """With bip: 169.254.0.1/16, Docker gives it to a container if there are more than 254."""
    with make_network() as network:
        ip("link", "delete", "dummy0", netns=network.host)
        network.connect(network.container, "veth1", master="docker0", subnet="172.30.0")
        ip("address", "add", "169.254.0.1/16", "dev", "docker0", netns=network.host)
        assert host.call(LINK, "user", netns=network.host).stdout == ""
        ip("address", "add", "169.254.1.1/16", "dev", "up0", netns=network.container)
        assert host.call(LINK, "user", netns=network.host).stdout == "a container on docker0 has it\n"
        ip("address", "delete", "169.254.1.1/16", "dev", "up0", netns=network.container)
        host.call(LINK, "up", netns=network.host)
        text = "a container on docker0 may get it (169.254.0.0/16)\n"
        assert host.call(LINK, "user", netns=network.host).stdout == text


@needs_root
def test_calicos_gateway_is_found_where_the_kernel_would_no_longer_answer_for_it(host: FakeHost, netns: str) -> None:
    """kube-proxy sets arp_ignore for MetalLB (strictARP)."""
    subprocess.run(["ip", "-n", netns, "link", "add", "cali0123", "type", "bridge"], check=True)
    assert host.call(LINK, "user", netns=netns).stdout == ""
    ignore = ["ip", "netns", "exec", netns, "sysctl", "-q", "-w", "net.ipv4.conf.all.arp_ignore=1"]
    subprocess.run(ignore, check=True)
    assert host.call(LINK, "user", netns=netns).stdout == "it is the gateway of Calico's containers\n"
