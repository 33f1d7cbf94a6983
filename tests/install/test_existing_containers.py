"""Scenario: containers that find names before the package find them as quickly with it, and after it has gone.

Docker copies the host's name servers into each container, without those at the loopback address. A network namespace
is the container here, because these hosts cannot run Docker.
"""

import re
import time
from dataclasses import dataclass

import docker
import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import is_within
from tests.install.test_existing_names import INSTALL, with_downloads
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, NAME, Installer

pytestmark = [pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

DOCKER = """
set -e
mount -o remount,bind,rw /proc/sys; sysctl -qw net.ipv4.ip_forward=1; mount -o remount,bind,ro /proc/sys
ip link add docker0 type bridge; ip address add 172.17.0.1/16 dev docker0; ip link set docker0 up
ip netns add app; ip link add veth-app type veth peer name eth0 netns app; ip link set veth-app master docker0 up
ip -n app address add 172.17.0.2/16 dev eth0; ip -n app link set eth0 up; ip -n app route add default via 172.17.0.1
nft 'add table ip dockers; add chain ip dockers nat { type nat hook postrouting priority 100; }'
nft 'add rule ip dockers nat ip saddr 172.17.0.0/16 oifname eth0 masquerade'
"""
COPY = """
mkdir -p /etc/netns/app
grep -E '^(options|nameserver) ' /etc/resolv.conf | grep -v ' 127[.]' >/etc/netns/app/resolv.conf
grep -q nameserver /etc/netns/app/resolv.conf || echo nameserver 8.8.8.8 >/etc/netns/app/resolv.conf
"""
UFW = f"{INSTALL} ufw; ufw --force enable; for way in -i -o; do iptables -I FORWARD $way docker0 -j ACCEPT; done"

# dpkg tells the package about each program of this path, whoever installs it.
LATER = """
mkdir -p /root/later/DEBIAN /root/later/usr/bin
printf 'Package: docker-engine\\nVersion: 1\\nArchitecture: all\\nMaintainer: site\\nDescription: Docker\\n' \\
    >/root/later/DEBIAN/control
printf '#!/bin/sh\\n' >/root/later/usr/bin/dockerd
chmod +x /root/later/usr/bin/dockerd
dpkg-deb --build /root/later /root/later.deb
dpkg --install /root/later.deb
"""


@dataclass(frozen=True, kw_only=True)
class Existing:
    """A host before the package, and whether its administrator has to let containers in."""

    setup: str
    is_closed: bool = False


HOSTS = {
    "a firewall that drops": Existing(setup=UFW, is_closed=True),
    "resolvconf": Existing(setup=f"{INSTALL} resolvconf; echo nameserver {{upstream}} | resolvconf -a eth0.site"),
}


@pytest.fixture(scope="module")
def image(engine: docker.DockerClient, ready: str) -> str:
    """Give the image of a host that can install a firewall and resolvconf."""
    return with_downloads(engine, ready, "existing-containers", ("ufw", "resolvconf"))


def assert_found(host: Host, when: str, *, is_new: bool = True) -> None:
    """Fail unless a container finds an outside name, without the 5 s that it waits for a server without an answer.

    One that is not new has the servers that the host had when it was created.
    """
    if is_new:
        host.run(COPY)
    begin = time.monotonic()
    done = host.run(f"ip netns exec app getent hosts {OUTSIDE}", check=False)
    assert done.returncode == 0, f"{when}: {host.output('cat /etc/netns/app/resolv.conf')}"
    assert is_within(time.monotonic() - begin, 3), f"{when}: {host.output('cat /etc/netns/app/resolv.conf')}"


@pytest.mark.parametrize("existing", HOSTS.values(), ids=[name.replace(" ", "-") for name in HOSTS])
def test_a_container_finds_names_as_before(
    lab: Lab, image: str, upstream: Upstream, installer: Installer, existing: Existing
) -> None:
    with lab.host(image, name="existing", resolv_conf=upstream.resolv_conf) as host:
        host.run("systemctl disable --now dnsmasq")
        host.run(DOCKER)
        host.run(existing.setup.replace("{upstream}", upstream.address), seconds=120)
        assert_found(host, "before")
        servers = host.output("grep ^nameserver /etc/resolv.conf")

        output = installer.install(host).output

        host.wait_until("! systemctl list-jobs --no-legend --plain | grep -q .", 20)
        assert_found(host, "after the install")
        host.run([NAME, "apply"])
        assert_found(host, "after an apply")
        if existing.is_closed:
            remedy = re.search(r"to go on: (ufw allow to \S+), then: (consul-docker-host apply)", output)
            assert remedy, output
            host.run(f"{remedy[1]} && {remedy[2]}")
        host.wait_until(f"grep -q '^nameserver {ADDRESS}' /etc/resolv.conf", 20)
        assert_found(host, "by our address")

        installer.purge(host)
        host.wait_until(f'[ "$(grep ^nameserver /etc/resolv.conf)" = "{servers}" ]', 20)
        assert_found(host, "after the purge, in a container from before", is_new=False)
        assert_found(host, "after the purge")


def test_a_container_of_a_docker_that_came_later_finds_names_as_well(
    lab: Lab, image: str, upstream: Upstream, installer: Installer
) -> None:
    """The host's programs may use Consul's names by then, so it keeps our address, and containers copy it."""
    with lab.host(image, name="later", resolv_conf=upstream.resolv_conf) as host:
        host.run("systemctl disable --now dnsmasq")
        host.run(f"{INSTALL} ufw; ufw --force enable", seconds=120)
        installer.install(host)
        host.wait_until(f"grep -q '^nameserver {ADDRESS}' /etc/resolv.conf", 20)

        output = host.run(LATER, seconds=60).output
        host.run(f"{DOCKER}for way in -i -o; do iptables -I FORWARD $way docker0 -j ACCEPT; done")

        host.wait_until("! systemctl list-jobs --no-legend --plain | grep -q .", 20)
        assert_found(host, "after Docker came")
        remedy = re.search(r"to go on: (ufw allow to \S+), then: (consul-docker-host apply)", output)
        assert remedy, output
        host.run(f"{remedy[1]} && {remedy[2]}")
        host.run(f"ip netns exec app {DIG} +tries=1 {OUTSIDE} @{ADDRESS} | grep .")
        assert_found(host, "by our address")
