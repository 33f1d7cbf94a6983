"""Upgrade and downgrade between versions that differ in files, units and conffiles, beside a running Consul."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.deb_kit import Deb
from tests.support.containers.settled import settled_image
from tests.support.containers.upstream import Upstream
from tests.support.packages import DIG, NAME, NEXT, Installer, wait_for_consul
from tests.support.variants import OLD_CONFFILE, OLD_UNIT

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13"), pytest.mark.sequence]
EDITED = "/etc/dnsmasq.d/consul.conf"


@pytest.fixture(scope="module")
def host(
    lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer, old: Path
) -> Iterator[Host]:
    """Give a cluster of one on which the earlier version is at work."""
    earlier = Installer(package=old, family=distribution.family)
    image = settled_image(lab, ready, f"{distribution.name}-earlier", earlier)
    with lab.host(image, name=f"{distribution.name}-versions", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        wait_for_consul(host)
        yield host


def test_the_earlier_version_works(host: Host) -> None:
    assert Deb(host).verify() == ""
    assert host.service(OLD_UNIT).is_active


def test_an_upgrade_takes_old_files_and_units_away(host: Host, installer: Installer) -> None:
    deb = Deb(host)
    consul = deb.main_process("consul.service")
    assert NEXT not in deb.apt("install", installer.target).output
    assert deb.version() != "0.0.9"
    assert not host.file(f"/usr/lib/systemd/system/{OLD_UNIT}").exists
    assert host.run(["systemctl", "cat", OLD_UNIT], check=False).returncode != 0
    assert not host.service(OLD_UNIT).is_active
    # Nothing that Consul reads has changed: a restart would take this host out of the cluster for seconds.
    assert deb.main_process("consul.service") == consul
    assert "# earlier" not in host.file(EDITED).text
    assert host.service(f"{NAME}-watch.service").is_active
    wait_for_consul(host)
    assert host.failed_units() == ""


def test_a_setting_of_the_host_survives_and_nothing_else_differs(host: Host) -> None:
    assert "ROLE=server" in host.file(f"/etc/default/{NAME}").text
    assert Deb(host).verify() == ""


def test_a_downgrade_works_as_well(host: Host, old: Path) -> None:
    deb = Deb(host)
    deb.apt("install", "--allow-downgrades", f"/var/tmp/{old.name}")
    assert deb.version() == "0.0.9"
    wait_for_consul(host)
    host.wait_until(lambda: host.service(OLD_UNIT).is_active, 10, what=f"{OLD_UNIT} is back")
    assert host.failed_units() == ""


def test_an_edited_conffile_survives_an_upgrade_beside_the_packaged_one(host: Host, installer: Installer) -> None:
    """Both sides changed it: dpkg would ask, and fail because nobody answers."""
    host.put(EDITED, host.file(EDITED).text + "server=/corp.example/192.0.2.53\n")
    assert f"keeping your {EDITED}" in Deb(host).apt("install", installer.target).output
    assert "corp.example" in host.file(EDITED).text
    assert "corp.example" not in host.file(f"{EDITED}.dpkg-dist").text
    wait_for_consul(host)
    assert host.output(f"{DIG} consul.service.consul") == host.address()


def test_an_edited_conffile_survives_a_removal(host: Host, installer: Installer) -> None:
    Deb(host).apt("remove", NAME)
    # dnsmasq must not read it without the package.
    assert not host.file(EDITED).exists
    assert "corp.example" in host.file(f"/etc/{NAME}/dnsmasq.conf").text
    assert "ROLE=server" in host.file(f"/etc/default/{NAME}").text
    Deb(host).apt("install", installer.target)
    wait_for_consul(host)
    assert "corp.example" in host.file(EDITED).text


def test_a_disabled_target_stays_disabled(host: Host, installer: Installer, old: Path) -> None:
    deb = Deb(host)
    host.run(["systemctl", "disable", "--now", f"{NAME}.target"])
    deb.apt("install", "--allow-downgrades", "-o", "Dpkg::Options::=--force-confold", f"/var/tmp/{old.name}")
    deb.apt("install", "-o", "Dpkg::Options::=--force-confold", installer.target)
    assert not host.service(f"{NAME}.target").is_enabled
    assert not host.service(f"{NAME}.target").is_active


def test_a_masked_target_stays_masked(host: Host, installer: Installer, old: Path) -> None:
    deb = Deb(host)
    host.run(["systemctl", "mask", f"{NAME}.target"])
    deb.apt("install", "--allow-downgrades", "-o", "Dpkg::Options::=--force-confold", f"/var/tmp/{old.name}")
    deb.apt("install", "-o", "Dpkg::Options::=--force-confold", installer.target)
    assert host.file(f"/etc/systemd/system/{NAME}.target").target == "/dev/null"
    host.run(f"systemctl unmask {NAME}.target && systemctl enable --now {NAME}.target")
    wait_for_consul(host)


def test_the_administrator_s_unit_wins_over_ours(host: Host, installer: Installer) -> None:
    unit = f"{NAME}-watch.service"
    host.put(f"/etc/systemd/system/{unit}", "[Service]\nExecStart=/bin/sleep infinity\n")
    Deb(host).apt("install", "--reinstall", installer.target)
    host.run(f"systemctl daemon-reload && systemctl restart {unit}")
    assert "sleep infinity" in host.output(["systemctl", "show", "--property=ExecStart", unit])
    host.run(f"rm /etc/systemd/system/{unit} && systemctl daemon-reload && systemctl restart {unit}")


def test_the_upgrade_has_taken_a_dropped_conffile_and_a_purge_takes_the_others(host: Host) -> None:
    assert not host.file(OLD_CONFFILE).exists
    Deb(host).apt("purge", NAME)
    for path in (EDITED, f"{EDITED}.dpkg-dist", f"/etc/default/{NAME}"):
        assert not host.file(path).exists
    assert Deb(host).status() == ""
