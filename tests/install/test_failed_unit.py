"""The package manager names a unit of the overlay that the upgrade has broken, and the command that goes back."""

import pytest

from tests.install.package_edits import UNITS, install
from tests.support.overlay import write_overlay
from tests.support.packages import NAME
from tests.support.variants import build_variant

pytestmark = [pytest.mark.runs_on("debian-13"), pytest.mark.long_also_on("rpm-12")]
FILES = {
    f"{UNITS}/acme.service": "[Service]\nExecStart=/opt/acme/run\n",
    f"{UNITS}/consul-docker-host.target.d/acme.conf": "[Unit]\nWants=acme.service\n",
}


def test_an_upgrade_names_the_unit_and_the_way_back(lab, ready, upstream, distribution, tmp_path):
    def build(version, program):
        write_overlay(tmp_path / version, FILES | {"opt/acme/run": f"#!/bin/sh\n{program}\n"})
        settings = f'package.version = "{version}"\noverlay.directory = "overlay"\n'
        return build_variant(tmp_path / version, distribution.family.value, settings=settings)

    good, bad = build("1.0", "exec sleep 9999"), build("1.1", "sleep 0.5; echo no such option; exit 1")
    with lab.host(ready, name="host", resolv_conf=upstream.resolv_conf) as host:
        install(host, good)
        host.wait_until("systemctl is-active acme.service", 30)
        printed = install(host, bad)
        assert printed.count("to go back") == 1, printed + host.output("journalctl --unit acme.service")
        (line,) = [each for each in printed.splitlines() if "to go back" in each]
        assert f"{NAME}: acme.service: has failed; its log: no such option" in line
        assert line.endswith((f"apt-get install --allow-downgrades {NAME}=1.0", f"dnf install {NAME}-1.0"))
        assert "to go back" not in install(host, good)
        host.wait_until("systemctl is-active acme.service", 30)
