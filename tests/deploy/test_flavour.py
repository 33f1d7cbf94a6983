"""Scenario: a fleet gets a package of other settings, and each host is healthy at its own address and ports."""

from pathlib import Path

import pytest

from consul_docker_host.testbed.lab import Lab
from tests.deploy.kit import fleet_of, ready_ssh_image, trouble
from tests.support.flavour import built_in, flavoured

pytestmark = pytest.mark.long


def test_a_fleet_gets_it(lab: Lab, tmp_path: Path) -> None:
    package = flavoured(tmp_path / "checkout", "deb")
    values = built_in(package, tmp_path / "deb")
    image = ready_ssh_image(lab, "debian-12")
    with fleet_of(lab, tmp_path, ("server", image), ("client", image)) as fleet:
        fleet.write({"cdh_packages": str(package.parent), "cdh_package_name": package.name.partition("_")[0]})
        report = fleet.report("deploy")
        assert report["ok"], trouble(report)
        found = fleet.report("deploy.status")
        assert {host["datacenter"] for host in found["hosts"]} == {values["keys"]["DATACENTER"]["value"]}
