"""A package with the user's own name replaces ours, is compared and removed, on one host of each family."""

import pytest

from tests.deploy.kit import changes, fleet_of, ready_ssh_image, rebuilt

pytestmark = pytest.mark.long

OWN = '[package]\nname = "acme-host"\nversion = "1.0.0"\n'


def test_a_renamed_package_replaces_the_default_one_and_is_removed(lab, tmp_path):
    images = [("server", ready_ssh_image(lab, "debian-13")), ("client-rpm", ready_ssh_image(lab, "rpm-12"))]
    with fleet_of(lab, tmp_path, *images) as fleet:
        fleet.write()
        changes(fleet, "deploy")
        fleet.write({"cdh_packages": str(rebuilt(tmp_path / "own", OWN)), "cdh_package_name": "acme-host"})
        for host in fleet.report("deploy", "--dry")["hosts"]:
            assert host["differences"][0].startswith("package: consul-docker-host ")
            assert " -> acme-host 1.0.0" in host["differences"][0]
        assert [steps[:1] for steps in changes(fleet, "deploy")] == [["Install the package"]] * 2
        status = fleet.report("deploy.status")["hosts"]
        assert [(host["version"], host["joined"], host["drift"]) for host in status] == [
            ("1.0.0", True, []),
            ("1.0.0-1", True, []),
        ]
        assert fleet.clients[0].run("rpm -q consul-docker-host", check=False).returncode == 1
        # A removal finds the package without its name.
        fleet.write()
        changes(fleet, "deploy.remove", "--allow=consul:quorum-lost")
        for host in fleet.hosts:
            assert host.run("test -e /usr/bin/consul-docker-host", check=False).returncode == 1
