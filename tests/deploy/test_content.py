"""A deploy compares the content of packages of one version, on one host of each family."""

import json

import pytest

from pyinfra_deploy.remote import script
from tests.deploy.kit import changes, fleet_of, install_by_hand, ready_ssh_image, rebuilt
from tests.support.tested import DIST

pytestmark = [pytest.mark.long, pytest.mark.sequence]

SERVICE = '[[services]]\nname = "rebuilt"\nport = {}\n'


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    images = [("server", ready_ssh_image(lab, "debian-13")), ("client-rpm", ready_ssh_image(lab, "rpm-12"))]
    with fleet_of(lab, tmp_path_factory.mktemp("fleet"), *images) as running:
        running.write()
        changes(running, "deploy")
        yield running


def test_a_package_that_was_installed_by_hand_is_recognised(fleet, tmp_path):
    install_by_hand(fleet, rebuilt(tmp_path, SERVICE.format(1001)))
    for folder, is_changed in ((tmp_path, False), (DIST, True)):
        fleet.write({"cdh_packages": str(folder)})
        assert ["Install the package" in steps for steps in changes(fleet, "deploy", "--dry")] == [is_changed] * 2


def test_a_rebuilt_package_is_installed_once_and_takes_effect(fleet, tmp_path):
    """The two packages differ in one byte of one file below /etc."""
    fleet.write({"cdh_packages": str(rebuilt(tmp_path, SERVICE.format(1002)))})
    assert fleet.inv("deploy", "--dry", check=True).stdout.count("with other content") == 2
    assert all("1001" in host.file("/etc/consul.d/rebuilt.json").text for host in fleet.hosts)
    assert [steps[:1] for steps in changes(fleet, "deploy")] == [["Install the package"]] * 2
    for host in fleet.hosts:
        assert json.loads(host.output("curl -sf http://127.0.0.1:8500/v1/agent/service/rebuilt"))["Port"] == 1002
    assert changes(fleet, "deploy") == [[], []]


def test_missing_extra_packages_are_found_by_name_and_version(fleet):
    for host, family, sign in zip(fleet.hosts, ("deb", "rpm"), "=-", strict=True):
        version = host.output(script.command("installed.sh", family, "consul-docker-host")).split()[1]
        present = ["consul-docker-host", f"consul-docker-host{sign}{version}"]
        missing = ["no-such-package", f"consul-docker-host{sign}0.0.1"]
        assert host.output(script.command("missing.sh", family, *present, *missing)).split() == missing
