"""The deb and the rpm are installed, upgraded and removed by the host's own package manager."""

import pytest

from consul_docker_host.testbed.distributions import Family
from tests.install.deb_kit import Deb
from tests.install.kit import assert_nothing_runs
from tests.install.rpm_kit import Rpm
from tests.smoke.conftest import image_of
from tests.support.containers import upstream
from tests.support.packages import ADDRESS, NAME, SERVER_SETTINGS, Installer, built_package, wait_for_consul
from tests.support.variants import build_variant

pytestmark = pytest.mark.sequence
LATER = "999.0.0"


@pytest.fixture(scope="module")
def host(lab, distribution):
    image = image_of(lab, distribution)
    with (
        upstream.running_upstream(lab.client, lab.network, image, distribution.family) as site,
        lab.host(image, name=distribution.name, resolv_conf=site.resolv_conf) as host,
    ):
        host.run("cp /etc/resolv.conf /root/resolv.conf.before")
        yield host


@pytest.fixture(scope="module")
def installer(distribution):
    return Installer(package=built_package(distribution.family), family=distribution.family)


def assert_works(host):
    # A unit of its own adds this line once dnsmasq has started.
    host.wait_until(f"grep -qF {ADDRESS} /etc/resolv.conf", 20)
    assert host.output("getent hosts consul.service.consul").split()[0] == host.address()
    assert host.output(f"getent hosts {upstream.NAME}").split()[0] == upstream.ADDRESS
    assert host.output(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader") == f'"{host.address()}:8300"'
    host.wait_until(f"{NAME} check --json | jq -e .ok", 20)
    assert host.failed_units() == ""


def test_the_installation_gives_dns_and_the_api(host, installer):
    assert host.run("getent hosts consul.service.consul", check=False).returncode == 2
    installer.install(host)
    installer.become_server(host)
    assert_works(host)


def test_an_upgrade_keeps_settings_and_data(host, installer, tmp_path):
    host.run("consul kv put smoke kept")
    family = installer.family
    later = build_variant(tmp_path / "later", family.value, settings=f'[package]\nversion = "{LATER}"\n')
    Installer(package=later, family=family).install(host)
    assert ([Deb(host).version()] if family is Family.DEB else Rpm(host).versions()) == [LATER]
    wait_for_consul(host)
    assert_works(host)
    assert SERVER_SETTINGS in host.file(f"/etc/default/{NAME}").text
    assert host.output("consul kv get smoke") == "kept"


def test_the_removal_gives_the_host_its_own_resolver_back(host, installer):
    installer.remove(host)
    assert_nothing_runs(host)
    assert not host.file(f"/usr/bin/{NAME}").exists
    assert host.file("/etc/resolv.conf").text == host.file("/root/resolv.conf.before").text
    assert host.output(f"getent hosts {upstream.NAME}").split()[0] == upstream.ADDRESS
