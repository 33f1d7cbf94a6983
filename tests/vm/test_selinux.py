"""Scenario: on a host that enforces SELinux's policy, nothing of the package is denied, from first boot to removal."""

import re
from collections.abc import Sequence

import pytest

from tests.support.machines.guest import Guest
from tests.support.machines.hosts import (
    DIG,
    INSTALL_SECONDS,
    PACKAGE_PATH,
    TINY,
    ask_check,
    ifupdown,
    load_tiny_image,
    wait_for_leader,
    wait_for_registrator,
    wait_for_resolver,
)
from tests.support.machines.selinux import LOG, enforcing
from tests.support.packages import ADDRESS, NAME
from tests.vm.conftest import Lab

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400), pytest.mark.sequence]
CONSUL = "consul.service.consul"
SERVER = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"}
# Each change of the policy compiles all of it: ten seconds of a processor, and minutes of an emulated one.
BOOT_SECONDS, POLICY_SECONDS = 600, 600
# The programs that the package starts run in the first domains; everything else of it has its name.
OURS = re.compile(r"consul|dnsmasq|:(ifconfig|iptables)_t:")
# Before auditd runs, the kernel keeps them itself.
DENIALS = f"cat {LOG}; dmesg"


def settle(guests: Sequence[Guest]) -> None:
    """Let the guest boot for the first time since its package was installed."""
    for guest in guests:
        assert guest.wait_for_boot(seconds=BOOT_SECONDS) == "running", guest.report()
        wait_for_leader(guest)
        wait_for_registrator(guest)
        wait_for_resolver(guest)


@pytest.fixture(scope="module")
def host(lab: Lab) -> Guest:
    """Give a server on which nothing of the package was ever labelled by hand."""
    plan = lab.plan("selinux", 7, distribution="debian-13", uplink=ifupdown(7), settings=SERVER)
    (guest,) = lab.resumed("selinux", enforcing(plan), settle=settle)
    return guest


def denied(host: Guest) -> list[str]:
    """Return what the policy has refused to the package, or to others at its files."""
    lines = host.output(DENIALS).splitlines()
    return sorted({line.partition("avc:")[2] for line in lines if "avc:  denied" in line and OURS.search(line)})


def test_every_link_is_ok(host: Guest) -> None:
    assert host.output("cat /sys/fs/selinux/enforce") == "1"
    assert ":dnsmasq_t:" in host.output("cat /proc/$(pidof dnsmasq)/attr/current")
    assert [item for item in ask_check(host) if item["state"] != "ok"] == [], host.report()
    assert denied(host) == []


def test_a_denial_would_be_seen(host: Guest) -> None:
    """The policy lets no other program into dnsmasq's domain."""
    host.run("runcon system_u:system_r:dnsmasq_t:s0 true", check=False)
    host.wait_until(lambda: denied(host) != [], 30, what="it is in the log")
    host.run(f": >{LOG}; dmesg --clear")


def test_what_is_killed_or_removed_comes_back(host: Guest) -> None:
    host.run("ip link delete dummy0; nft delete table ip consul_docker_host; kill -9 $(pidof dnsmasq) $(pidof consul)")
    host.wait_until(f"nft list table ip consul_docker_host | grep -qF {ADDRESS}", 60, what="the guard is back")
    host.wait_until(f"{DIG} {CONSUL} @{ADDRESS} | grep -qFx {host.address}", 120, what="Consul's names are back")
    assert denied(host) == []


def test_a_long_answer_comes_by_tcp(host: Guest) -> None:
    """For it dnsmasq asks Consul by TCP as well, at a port that the policy alone does not allow."""
    assert host.output(f"{DIG} +tcp {CONSUL} @{ADDRESS}") == host.address


def test_a_container_is_registered_and_finds_consul(host: Guest) -> None:
    """Its image has a program of its own: the policy refuses Docker to mount the host's."""
    load_tiny_image(host)
    host.run(f"docker run --detach --name web --dns {ADDRESS} --publish 80 --env SERVICE_NAME=web {TINY}", seconds=120)
    host.wait_until(f'[ "$({DIG} web.service.consul @{ADDRESS})" = {host.address} ]', 60, what="web is in Consul")
    assert host.address in host.output(f"docker exec web /bin/busybox nslookup {CONSUL}", seconds=60)
    assert denied(host) == []


def test_an_installation_is_denied_nothing(host: Guest) -> None:
    host.run(f"dpkg --install {PACKAGE_PATH}", seconds=POLICY_SECONDS)
    host.wait_until(f"{DIG} {CONSUL} @{ADDRESS} | grep -qFx {host.address}", 60, what="Consul's names are back")
    assert denied(host) == []


def test_a_removal_gives_the_policy_back(host: Guest) -> None:
    assert NAME in host.output("semodule -l", seconds=INSTALL_SECONDS).splitlines()
    host.run(f"dpkg --purge {NAME}", seconds=POLICY_SECONDS)
    assert NAME not in host.output("semodule -l", seconds=INSTALL_SECONDS).splitlines()
    host.run("! ip link show dev dummy0")
    assert denied(host) == []
