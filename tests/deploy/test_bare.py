"""Scenario: a bare Debian host and a simulated Fedora are refused until Consul can be had, and are then set up."""

import shutil

import pytest

from consul_docker_host.core.run import network_environment
from consul_docker_host.testbed.bases import with_engine
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.distributions import read_distributions
from consul_docker_host.testbed.images import SSHD, derived_image, prepare
from consul_docker_host.testbed.rpm import rpm_image
from pyinfra_deploy.remote import script
from tests.deploy.kit import NO_ANSWER, changes, fleet_of, of, trouble
from tests.repository.site import fingerprints
from tests.support.containers.application import DEBIAN
from tests.support.containers.bare import CONSUL_MIRROR, bare_image, serving_downloads
from tests.support.first_boot import containers
from tests.support.first_boot.archives import NAME
from tests.support.first_boot.consul_rpm import write_rpm_archive
from tests.support.observing import reading
from tests.support.programs.consul_archive import write_archive
from tests.support.proxy import proxy_to

pytestmark = [pytest.mark.long, pytest.mark.sequence]

PROGRAMS = "for name in consul docker consul-docker-host; do ! command -v $name >/dev/null || echo $name; done"
PROXY_SETTINGS = (
    """echo 'Acquire::http::Proxy "http://{}";' >/etc/apt/apt.conf.d/99proxy""",
    r"sed -i '/^\[main]/a proxy=http://{}' /etc/dnf/dnf.conf",
)
RECOMMENDING_DEB = """
mkdir -p /tmp/small/DEBIAN && cd /tmp/small/DEBIAN
printf '%s\\n' 'Package: small' 'Version: 1' 'Architecture: all' 'Recommends: docker-compose (>= 2)' >control
dpkg-deb --build /tmp/small
"""


def fedora_image(client):
    base = rpm_image(client, next(each for each in read_distributions() if each.name == "rpm-12"), *SSHD)
    text = f"{containers.DEBIANS_PROGRAMS}{containers.script('fedora.sh')}touch /etc/cloud/cloud-init.disabled"
    options = {"key": [text], "network_mode": "host", "environment": network_environment()}
    image = derived_image(client, base, "rented", change=lambda new: prepare(new, text, seconds=900), **options)
    return with_engine(client, image)


@pytest.fixture(scope="module")
def downloads(lab, tmp_path_factory):
    directory = tmp_path_factory.mktemp("downloads")
    with serving_downloads(lab, directory) as served:
        write_rpm_archive(served.www / "consul", directory / "gpg")
        yield served


@pytest.fixture(scope="module")
def fleet(lab, downloads, tmp_path_factory):
    """Give hosts that reach the downloads only through the proxy of their package manager."""
    images = (("server", bare_image(lab.client)), ("client-rpm", fedora_image(lab.client)))
    with fleet_of(lab, tmp_path_factory.mktemp("bare"), *images) as running, proxy_to(downloads.address) as proxy:
        for host, setting in zip(running.hosts, PROXY_SETTINGS, strict=True):
            downloads.introduce(host)
            host.run(f'hosts=$(grep -v {NAME} /etc/hosts); echo "$hosts" >/etc/hosts; {setting.format(proxy.address)}')
        yield running


def choose(fleet, downloads, *, version=VERSION, mirror=CONSUL_MIRROR, key="", **data):
    source = f'consul_mirror = "{mirror}"\nconsul_key_fingerprint = "{key or downloads.fingerprint}"\n'
    (fleet.folder / "cdh.toml").write_text(f'[consul]\nversion = "{version}"\n[cloud_init]\n{source}')
    fleet.write({"cdh_install_missing": True, **NO_ANSWER, **data})


def assert_refused(fleet, reason, programs):
    report = fleet.report("deploy")
    assert report["stopped"].startswith("stopped before the first wave"), trouble(report)
    for host in fleet.hosts:
        assert reason in of(report, host)["reason"], trouble(report)
        assert host.output(PROGRAMS).split() == programs


@pytest.mark.parametrize(
    ("wrong", "reason"),
    [
        ({"mirror": f"{CONSUL_MIRROR}/gone"}, "cannot download"),
        ({"key": "0" * 40}, "is not the key"),
        ({"version": "1.14.1"}, f"has no Consul 1.14.1; build with a consul.version that it has: {VERSION}"),
    ],
)
def test_without_consul_no_program_is_installed(fleet, downloads, wrong, reason):
    choose(fleet, downloads, **wrong)
    assert_refused(fleet, reason, [])


def test_unknown_extra_package_stops_before_our_package(fleet, downloads):
    choose(fleet, downloads, cdh_extra_packages=["nftables", "mistyped"])
    assert_refused(fleet, "has the extra package mistyped", ["consul", "docker"])


def test_next_deploy_completes_the_hosts_and_a_further_one_changes_nothing(fleet, downloads):
    choose(fleet, downloads)
    assert all(changes(fleet, "deploy"))
    for host in fleet.hosts:
        assert host.output(reading("read_pin")) == VERSION
        assert "max-size" in host.output("cat /etc/docker/daemon.json")
        assert host.output("consul-docker-host docker-dns status") == "docker-dns: on"


def test_compose_comes_only_on_request_and_docker_keeps_running(fleet, downloads):
    host = fleet.server
    host.run(RECOMMENDING_DEB)
    assert "Inst docker-compose " in host.output("apt-get --simulate install /tmp/small.deb")
    host.run(script.command("install.sh", "deb", "--without-compose", "/tmp/small.deb"))
    assert host.output(reading("read_compose")) == "missing"
    start = "systemctl show --property=InvocationID docker"
    before = host.output(start)
    host.run(script.command("programs-install.sh", CONSUL_MIRROR, VERSION, downloads.fingerprint, "compose"))
    assert (host.output(reading("read_compose")), host.output(start)) == ("", before)


def test_a_new_key_of_the_repository_reaches_the_hosts_and_consul_keeps_running(fleet, downloads, tmp_path):
    archive, start = downloads.www / "consul", "systemctl show --property=InvocationID consul"
    shutil.rmtree(archive)
    archive.mkdir()
    write_archive(archive, tmp_path / "gpg", DEBIAN.suite)
    write_rpm_archive(archive, tmp_path / "gpg")
    before = [host.output(start) for host in fleet.hosts]
    assert fleet.server.run("apt-get update --error-on=any", check=False).returncode
    choose(fleet, downloads, key=fingerprints(tmp_path / "gpg")[0], cdh_install_missing=False)
    assert all(changes(fleet, "deploy"))
    assert [host.output(start) for host in fleet.hosts] == before
    fleet.server.run("apt-get update --error-on=any")
    fleet.hosts[1].run("dnf -y --refresh reinstall consul", seconds=120)
