"""A broken Python never costs a boot, the address, the guard or DNS, and does not prevent a clean removal."""

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import temporary_image
from tests.install.deb_kit import Deb
from tests.install.fallback_kit import (
    FAULTS,
    HAS_ADDRESS,
    assert_address_guard_and_dns_work,
    assert_check_passes,
    assert_guard_drops,
    break_python,
    connect,
    rebooted_with_broken_python,
    repair_python,
    wait_for_name,
)
from tests.install.kit import ENVIRONMENT, assert_nothing_runs
from tests.install.release_kit import DAEMON, OWN_DAEMON, SETTINGS
from tests.support.containers.upstream import running_upstream
from tests.support.packages import ADDRESS, NAME, SERVER_SETTINGS, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13")]
CONSUL = "consul.service.consul"
# Only the second name server knows these.
BEFORE, AFTER, THEIR_ADDRESS = "before.test", "after.test", "192.0.2.11"


@pytest.fixture(scope="module")
def second_upstream(lab, base, distribution):
    names = dict.fromkeys((BEFORE, AFTER), THEIR_ADDRESS)
    with running_upstream(lab.client, lab.network, base, distribution.family, names) as running:
        yield running


def replace_resolv_conf(host, upstream):
    """Replace the file as a DHCP client does."""
    host.put("/etc/resolv.conf.new", upstream.resolv_conf)
    host.run("mv /etc/resolv.conf.new /etc/resolv.conf")


@pytest.fixture(scope="module", params=FAULTS)
def rebooted(request, lab, settled, second_upstream, upstream):
    """Give a server after a reboot with a broken Python. Before it, it had a container and another name server."""
    with lab.host(settled, name="rebooted", resolv_conf=upstream.resolv_conf) as host:
        connect(host)
        replace_resolv_conf(host, second_upstream)
        host.run(f"echo NODE_NAME=applied >>{SETTINGS} && {NAME} apply")
        wait_for_name(host, BEFORE, THEIR_ADDRESS)
        wait_for_name(host, "applied.node.consul", host.address())
        host.run(f"sed -i s/=applied/=waiting/ {SETTINGS}")
        with rebooted_with_broken_python(host, request.param):
            yield host


def test_a_reboot_keeps_address_guard_and_dns(rebooted):
    assert_address_guard_and_dns_work(rebooted)


def test_consul_runs_with_its_last_settings(rebooted):
    wait_for_name(rebooted, CONSUL, rebooted.address())
    wait_for_consul(rebooted)
    assert '"NodeName":"applied"' in rebooted.output(f"curl --silent --fail http://{ADDRESS}:8500/v1/agent/self")


def test_dns_follows_the_servers_of_resolv_conf(rebooted, second_upstream):
    wait_for_name(rebooted, CONSUL, rebooted.address())
    assert rebooted.run(f"getent hosts {BEFORE}", check=False).stdout == "", "the last boot's server is still in use"
    replace_resolv_conf(rebooted, second_upstream)
    wait_for_name(rebooted, AFTER, THEIR_ADDRESS)
    wait_for_name(rebooted, CONSUL, rebooted.address())


def test_a_deleted_address_comes_back(rebooted):
    interface = rebooted.output(f"ip -4 -o address show to {ADDRESS}").split()[1]
    rebooted.run(f"ip address del {ADDRESS}/32 dev {interface}")
    rebooted.wait_until(HAS_ADDRESS, 45)
    wait_for_name(rebooted, CONSUL, rebooted.address())


def test_flushed_guard_rules_are_restored(rebooted):
    rebooted.run("nft flush ruleset")
    rebooted.wait_until(f"nft list ruleset | grep -qF {ADDRESS}", 5, what="the guard is back")
    assert_address_guard_and_dns_work(rebooted)


@pytest.fixture(scope="module")
def sealed(lab, ready, installer):
    """Give an image on which the package was installed without systemd, and whose Python fails."""

    def bake(container):
        root = Host(container=container, name="image")
        root.put("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", mode=0o755)
        root.put("/etc/environment", ENVIRONMENT)
        installer.bring(root)
        Deb(root).dpkg("--install", installer.target)
        root.put(SETTINGS, root.file(SETTINGS).text + SERVER_SETTINGS)
        root.run("rm /usr/sbin/policy-rc.d")
        # Docker has mounted this file, so it cannot be removed.
        root.run((ROOT / "packaging/images/seal.sh").read_text().replace(" /etc/hostname", ""))
        break_python(root, "fails")

    with temporary_image(lab.client, ready, "sealed", bake) as image:
        yield image


@pytest.fixture
def fresh(lab, sealed, upstream):
    """Give a host at its first boot."""
    with lab.host(sealed, name="fresh", resolv_conf=upstream.resolv_conf) as host:
        yield host


def test_a_first_boot_has_address_guard_and_dns_and_gets_consul_after_the_repair(fresh):
    connect(fresh)
    assert_address_guard_and_dns_work(fresh)
    assert "consul" not in fresh.output("ps -eo comm=").split()
    repair_python(fresh)
    fresh.run([NAME, "apply"], seconds=120)
    wait_for_consul(fresh)
    wait_for_name(fresh, CONSUL, fresh.address())
    assert_guard_drops(fresh)
    assert_check_passes(fresh)


def test_a_removal_undoes_everything(fresh, installer, upstream):
    repair_python(fresh)
    # `podman-dns on` needs only a command of this name.
    fresh.put("/usr/local/bin/podman", "#!/bin/sh\nexit 1\n", mode=0o755)
    fresh.run("mkdir -p /etc/docker /etc/containers")
    fresh.put(DAEMON, OWN_DAEMON)
    fresh.run(f"{NAME} apply && {NAME} docker-dns on && {NAME} podman-dns on", seconds=120)
    for path in ("/etc/resolv.conf", "/etc/environment", DAEMON, "/etc/containers"):
        fresh.wait_until(f"grep -rqF {ADDRESS} {path}", 20)
    break_python(fresh, "is missing")
    installer.remove(fresh)
    assert fresh.file("/etc/resolv.conf").text == upstream.resolv_conf
    assert fresh.file("/etc/environment").text.encode() == ENVIRONMENT
    assert fresh.file(DAEMON).text == OWN_DAEMON
    assert fresh.output("find /etc/containers -mindepth 1") == ""
    assert "consul" not in fresh.output("nft list tables")
    assert_nothing_runs(fresh)
