"""Scenario: a host of Debian's next release, with its systemd, dnsmasq, Docker and kernel, boots into a healthy host.

From systemd 258 on, systemd-resolved reads which server knows a domain from a file of its own, systemd.dns-delegate(5).
"""

from collections.abc import Iterator

import pytest

from tests.support.machines.guest import Guest
from tests.support.machines.hosts import (
    DIG,
    INSTALL_SECONDS,
    TOOLS,
    ask_check,
    ifupdown,
    load_images,
    start_web,
    wait_for_leader,
    wait_for_registrator,
    wait_for_resolver,
)
from tests.support.packages import ADDRESS, NAME
from tests.vm.conftest import Lab

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400), pytest.mark.sequence]
CONSUL = "consul.service.consul"
SERVER = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"}


@pytest.fixture(scope="module")
def host(lab: Lab) -> Iterator[Guest]:
    """Give a server whose package was installed before the first boot."""
    plan = lab.plan("next", 5, distribution="debian-forky", uplink=ifupdown(5), is_baked=True, settings=SERVER)
    guest = lab.guest(plan)
    assert guest.wait_for_boot() == "running", guest.report()
    wait_for_leader(guest)
    wait_for_resolver(guest)
    yield guest
    guest.cut_power()


def test_every_link_is_ok(host: Guest) -> None:
    links = ask_check(host)
    assert [item for item in links if item["state"] != "ok"] == []


def test_containers_find_names_on_docker_s_network_and_on_a_users_own(host: Guest) -> None:
    load_images(host)
    host.run("docker network create own")
    for network in ("bridge", "own"):
        asked = f"docker run --rm --network {network} --volume /usr:/usr:ro --dns {ADDRESS} {TOOLS} {DIG} {CONSUL}"
        assert host.output(asked, seconds=120) == host.address, network


def test_a_container_is_registered(host: Guest) -> None:
    wait_for_registrator(host)
    start_web(host, "web", options="--publish 80 --env SERVICE_NAME=web")
    host.wait_until(f'[ "$({DIG} web.service.consul @{ADDRESS})" = {host.address} ]', 60, what="web is in Consul")


def test_resolved_asks_by_a_delegate(host: Guest) -> None:
    host.run("apt-get install --yes systemd-resolved", seconds=INSTALL_SECONDS)
    host.wait_until(f"resolvectl | grep -A4 'Delegate {NAME}' | grep -qF {ADDRESS}", 120, what="the delegate is read")
    host.wait_until(f"resolvectl query {CONSUL} | grep -qF {host.address}", 60, what="resolved knows Consul's names")


def test_a_removal_leaves_nothing_in_resolved(host: Guest) -> None:
    """Debian's dnsmasq then ends by itself: beside systemd-resolved it runs only with the package's addresses."""
    host.run(f"apt-get purge --yes {NAME}", seconds=INSTALL_SECONDS)
    host.wait_until(f"! resolvectl | grep -qF {ADDRESS}", 60, what="resolved asks nobody of ours")
    host.run("! ip link show dev dummy0")
