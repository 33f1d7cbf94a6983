"""Scenario: an image with a package of other settings boots into a cluster of one, and does so again after a reboot."""

import pytest

from tests.support.flavour import built_in, cluster_of_one, flavoured
from tests.support.machines.guest import Guest
from tests.support.machines.hosts import ask_check, ifupdown, load_images, wait_for_registrator
from tests.vm.conftest import Lab

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.sequence]
BY_ITSELF = {"GOSSIP_KEY_FILE": ""}


@pytest.fixture(scope="module")
def host(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Guest:
    """Give the machine after its first boot."""
    folder = tmp_path_factory.mktemp("flavour")
    package = flavoured(folder / "checkout", "deb")
    values = built_in(package, folder / "deb")
    settings = cluster_of_one(values) | BY_ITSELF
    own = Lab(lan=lab.lan, folder=lab.folder, stack=lab.stack, package=package, registrator=lab.registrator)
    plan = own.plan("flavour", 1, distribution="debian-13", uplink=ifupdown(1), is_baked=True, settings=settings)
    guest = own.guest(plan)
    assert guest.wait_for_boot() == "running", guest.report()
    if values["registrator"] and values["keys"]["REGISTRATOR_ENGINE"]["value"] == "image":
        load_images(guest, values["keys"]["REGISTRATOR_IMAGE"]["value"])
        wait_for_registrator(guest)
    return guest


def assert_healthy(host: Guest) -> None:
    """Wait until the host's own check finds its cluster, and nothing broken: programs start one after the other."""

    def is_healthy() -> bool:
        states = {item["name"]: item["state"] for item in ask_check(host)}
        return states.get("joined") == "ok" and "broken" not in states.values()

    host.wait_until(is_healthy, 120, what="the check finds a cluster of one, and nothing broken")


def test_the_first_boot_makes_a_healthy_host(host: Guest) -> None:
    assert_healthy(host)


def test_another_boot_makes_it_again(host: Guest) -> None:
    assert host.reboot() == "running", host.report()
    assert_healthy(host)
