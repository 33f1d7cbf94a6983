"""A machine like Debian's cloud image boots with a snippet as its user data, and becomes a working host.

Unlike the containers of tests/install, it has a real dummy interface, DHCP, netplan, udev and AppArmor.
"""

import time

import pytest

from consul_docker_host.testbed.distributions import select
from tests.support.first_boot.archives import NAMES, Archives, make_archives
from tests.support.first_boot.guests import cloud_disk, cloud_plan
from tests.support.first_boot.scenario import CONSUL, assert_scenario
from tests.support.machines.guest import running_guest
from tests.support.machines.lan import NETWORK, Lan, address_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
DISTRIBUTION = "debian-13"
FIRST_BOOT_SECONDS = 1200


@pytest.fixture(scope="module")
def archives(tmp_path_factory, registrator) -> Archives:
    # TLS would take an emulated processor minutes for Consul's package.
    folder, suite = tmp_path_factory.mktemp("archives"), select(DISTRIBUTION)[0].suite
    return make_archives(folder, suite=suite, scheme="http", registrator=registrator)


@pytest.mark.parametrize(("name", "number"), [("standalone", 2), ("package", 3)])
def test_a_snippet_makes_a_host(archives: Archives, lan: Lan, name: str, number: int) -> None:
    lan.lease = 3600
    lan.names |= dict.fromkeys(NAMES, address_of(number))
    plan = cloud_plan(name, number, cloud_disk(select(DISTRIBUTION)[0]), archives, archives.snippet(f"{name}.yaml"))

    def neighbour(target: str) -> set[str]:
        return lan.answers(number, target, source=f"{NETWORK}.66", name=CONSUL)

    begin = time.monotonic()
    with running_guest(plan, lan, lan.folder / name) as guest:
        try:
            guest.wait_for_boot(seconds=FIRST_BOOT_SECONDS)
            print(f"{name}: the first boot took {time.monotonic() - begin:.0f} s")
            assert_scenario(guest, guest.address, neighbour, guest.reboot, seconds=240)
            assert "dummy " in guest.output("ip -details link show dev dummy0")
            assert "netplan" in guest.output("networkctl status eth0 --no-pager")
            assert [line for line in guest.complaints() if "ordering cycle" in line] == []
        except AssertionError:
            print(guest.report())
            raise
