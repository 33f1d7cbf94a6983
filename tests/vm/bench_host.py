"""The boot of a virtual machine with and without the package, taken in turn.

`inv bench.host` runs this file. The guests' clocks count instructions, so other work on this machine changes little.
"""

import json
import statistics
from dataclasses import replace

import pytest

from consul_docker_host.core.report import say, stage
from tests.support.figures import OWN, compare, tell
from tests.support.machines.guest import COUNTED
from tests.support.machines.hosts import Uplink, ifupdown
from tests.support.machines.lan import address_of
from tests.vm.conftest import Lab

pytestmark = pytest.mark.timeout(3600)
SERVER = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"}
BARE_NUMBER = 8
# What an administrator would write without the package. HashiCorp's unit is ready when it has joined: itself is enough.
BARE_AGENT = json.dumps(
    {
        "server": True,
        "bootstrap_expect": 1,
        "bind_addr": address_of(BARE_NUMBER),
        "retry_join": [address_of(BARE_NUMBER)],
    }
)
WANTS = "/etc/systemd/system/multi-user.target.wants/consul.service"
MULTI_USER = "systemctl show --property ActiveEnterTimestampMonotonic --value multi-user.target"


def test_time_to_multi_user(lab: Lab, rounds: int) -> None:
    """Compare boots with and without the package on images that have Consul, dnsmasq and Docker enabled."""
    with_package = lab.plan("with", 7, distribution="debian-12", uplink=ifupdown(7), is_baked=True, settings=SERVER)
    without = lab.plan(
        "without",
        BARE_NUMBER,
        distribution="debian-12",
        uplink=ifupdown(BARE_NUMBER),
        is_baked=True,
        has_package=False,
        more=Uplink(
            files={"/etc/consul.d/agent.json": BARE_AGENT}, links={WANTS: "/usr/lib/systemd/system/consul.service"}
        ),
    )
    ours, bare = (lab.guest(replace(plan, accelerator=COUNTED)) for plan in (with_package, without))
    taken: dict[str, list[float]] = {guest.name: [] for guest in (ours, bare)}
    for number in range(rounds + 1):
        for guest in (ours, bare):
            guest.cut_power()
        for guest in (ours, bare):
            with stage(f"boot {number + 1} of {rounds + 1}, {guest.name} the package"):
                guest.switch_on()
                guest.wait_for_boot()
            if number:  # a first boot makes the machine's id, Docker's folders and more
                taken[guest.name].append(int(guest.output(MULTI_USER)) / 1e6)
            if number == rounds:
                say(guest.output("systemd-analyze blame | head -15; systemd-analyze critical-chain"))
            guest.power_off()
    medians = {name: statistics.median(seconds) for name, seconds in taken.items()}
    compare("Seconds until multi-user.target", {OWN: medians["with"], "without it": medians["without"]})
    tell("boot with the package / without", f"{medians['with'] / medians['without']:.2f}", "<= 1.05")
