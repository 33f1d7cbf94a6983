"""Scenario: the package comes to machines whose clock is years wrong, and all goes on when the clock is set right.

Boards without a battery begin in the past, and a wrong hardware clock may be in the future.
"""

import contextlib
import time
from collections.abc import Iterator

import pytest

from tests.support.machines.guest import Guest
from tests.support.machines.hosts import (
    INSTALL_SECONDS,
    PACKAGE_PATH,
    SETTINGS_PATH,
    Uplink,
    answers_from,
    ask_check,
    install,
    install_consul,
    networkd,
    wait_for_leader,
)
from tests.support.machines.lan import OUTSIDE_ADDRESS, OUTSIDE_NAME, Lan
from tests.support.packages import NAME, SERVER_SETTINGS
from tests.vm.conftest import Lab

pytestmark = [pytest.mark.timeout(1200), pytest.mark.long, pytest.mark.sequence]
NUMBER = 7
CONSUL = "consul.service.consul"
MOVED = "192.0.2.20"


@pytest.fixture(scope="module")
def host(lab: Lab) -> Guest:
    """Give a machine with Consul, without the package and without Docker, whose start takes half of the boot."""
    without_docker = Uplink(
        files={},
        links={f"/etc/systemd/system/{name}": "/dev/null" for name in ("docker.service", "containerd.service")},
    )
    plan = lab.plan(
        "clock", NUMBER, distribution="debian-12", uplink=networkd(NUMBER), more=without_docker, has_package=False
    )
    (guest,) = lab.resumed("clock", plan)
    guest.put(PACKAGE_PATH, lab.package.read_bytes())
    install_consul(guest)
    return guest


@contextlib.contextmanager
def installed_on(day: str, host: Guest, lan: Lan) -> Iterator[None]:
    """Install the package while the clock has that day, and set the clock right."""
    host.run(f"date --set={day}")
    host.put(SETTINGS_PATH, SERVER_SETTINGS)
    install(host)
    assert_works(host, lan)
    lan.names[OUTSIDE_NAME] = MOVED
    host.run(f"date --set=@{time.time():.0f}")
    try:
        yield
    finally:
        lan.names[OUTSIDE_NAME] = OUTSIDE_ADDRESS
        host.run(f"apt-get purge --yes {NAME}; rm -rf /opt/consul/*", seconds=INSTALL_SECONDS)


def assert_works(host: Guest, lan: Lan) -> None:
    answers_from(host, OUTSIDE_NAME, lan.names[OUTSIDE_NAME])
    wait_for_leader(host)
    answers_from(host, CONSUL, host.address)


def test_answers_from_a_wrong_future_are_forgotten(host: Guest, lan: Lan) -> None:
    """By itself dnsmasq would give them for ten years."""
    with installed_on("2036-02-03", host, lan):
        assert_works(host, lan)
        assert [item for item in ask_check(host) if item["state"] == "broken"] == []
        assert host.failed_units() == ""


def test_a_server_that_began_in_the_past_is_left_running(host: Guest, lan: Lan) -> None:
    """It has noted the time, and would refuse to start for having been away for years."""
    with installed_on("2001-02-03", host, lan):
        assert_works(host, lan)
        host.run(f"echo CONSUL_ACCESS=read >>{SETTINGS_PATH}; {NAME} apply", check=False)
        assert_works(host, lan)
