"""Scenario: one host boots with the package in it, on a kernel and a wire of its own. `test_article` has two hosts.

Its uplink is systemd-networkd's, and its Consul is a cluster of one. The tests follow each other.
"""

from collections.abc import Sequence

import pytest

from tests.support.machines.guest import Guest
from tests.support.machines.hosts import (
    answers_from,
    client,
    exec_in_client,
    load_images,
    networkd,
    start_web,
    wait_for_leader,
    wait_for_registrator,
)
from tests.support.machines.lan import NETWORK, OUTSIDE_ADDRESS, OUTSIDE_NAME, Lan
from tests.support.packages import ADDRESS
from tests.vm.conftest import Lab, boot

pytestmark = [pytest.mark.timeout(1200), pytest.mark.sequence]  # the first test of a file waits for its machine
SERVICE = "webservice.service.consul"
CONSUL = "consul.service.consul"
OUTSIDER = f"{NETWORK}.66"


def settle(guests: Sequence[Guest]) -> None:
    """Let it boot for the first time, without a hand, until containers can be published on it."""
    boot(guests)
    for guest in guests:
        load_images(guest)
        wait_for_leader(guest)
        wait_for_registrator(guest)
        client(guest)


@pytest.fixture(scope="module")
def host(lab: Lab) -> Guest:
    """Give the host, made from an image with the package in it."""
    settings = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"}
    plan = lab.plan("host", 3, distribution="debian-13", uplink=networkd(3), is_baked=True, settings=settings)
    (guest,) = lab.resumed("host", plan, settle=settle)
    return guest


def test_the_first_boot_makes_a_healthy_host(host: Guest) -> None:
    assert "dummy" in host.output("ip -details link show dev dummy0")
    assert f" {ADDRESS}/32 " in host.output("ip -4 -o address show dev dummy0")
    assert "0-consul-docker-host.network" in host.output("networkctl status dummy0 --no-pager")
    assert host.failed_units() == ""


def test_a_container_finds_a_published_one_and_outside_names(host: Guest) -> None:
    start_web(host, "web", options="--env SERVICE_NAME=webservice --expose 80 --publish-all")
    answers_from(host, SERVICE, host.address)
    port = exec_in_client(host, f"dig +short SRV {SERVICE}").split()[2]
    assert exec_in_client(host, f"curl --silent --max-time 10 http://{SERVICE}:{port}/") == "the page"
    assert exec_in_client(host, f"getent ahostsv4 {OUTSIDE_NAME}").split()[0] == OUTSIDE_ADDRESS


@pytest.mark.parametrize("source", [OUTSIDER, "169.254.77.7"], ids=["by a route through the host", "link-local"])
def test_the_outsider_gets_no_answer(host: Guest, lan: Lan, source: str) -> None:
    # The way is open: at the host's own address a closed port says so.
    assert lan.answers(host.number, host.address, source=OUTSIDER, name=CONSUL)
    assert lan.answers(host.number, ADDRESS, source=source, name=CONSUL) == set()


def test_the_host_has_not_complained(host: Guest) -> None:
    # Registrator ends with Docker, and its unit says so before it starts again.
    assert [line for line in host.complaints() if "registrator" not in line] == []
