"""Scenario: remove and purge leave the host as it was, and an install after a removal is as good as the first."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed import tree
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.kit import ENVIRONMENT, assert_nothing_runs
from tests.support.containers import upstream
from tests.support.containers.upstream import Upstream
from tests.support.packages import DIG, NAME, Installer, wait_for_consul

# Remove and purge are dpkg's; test_rpm tells it of rpm.
pytestmark = [pytest.mark.family("deb"), pytest.mark.runs_on("debian-13"), pytest.mark.sequence]
DNSMASQ_FILE = "/etc/dnsmasq.d/consul.conf"
DNSMASQ_NOTE = f"/var/lib/{NAME}/dnsmasq-everywhere"


@pytest.fixture(scope="module")
def host(lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer) -> Iterator[Host]:
    """Give a host on which all that the package depends on is at work already."""
    with lab.host(ready, name=f"{distribution.name}-removal", resolv_conf=upstream.resolv_conf) as host:
        host.put("/etc/environment", ENVIRONMENT)
        # Only a dnsmasq that somebody has configured keeps serving the network.
        host.put("/etc/dnsmasq.d/lan.conf", "host-record=router.lan,10.9.9.9\n")
        installer.bring(host)
        yield host


@pytest.fixture(scope="module")
def before(host: Host) -> tree.Tree:
    """Give the host's tree before the package's first install."""
    return host.tree()


def test_an_install_keeps_foreign_lines_of_the_environment(host: Host, before: tree.Tree, installer: Installer) -> None:
    installer.install(host)
    installer.become_server(host)
    assert host.file("/etc/environment").text.encode().startswith(ENVIRONMENT)
    assert host.run(f"{DIG} consul.service.consul").stdout.strip() == host.address()


def test_the_packages_stop_command_in_consuls_unit_succeeds(host: Host) -> None:
    """A removal may take the drop-in that ignores its exit code while it runs, and would leave a failed unit."""
    assert host.run([f"/usr/lib/{NAME}/before-stop", "agent"], check=False).returncode == 0


def test_a_removal_leaves_configuration_files_alone(host: Host, before: tree.Tree, installer: Installer) -> None:
    conffiles = set(host.output(["dpkg-query", "--show", "--showformat=${Conffiles}", NAME]).split()[::2])
    output = installer.remove(host).output
    assert f"{NAME}: consul is stopped, because only this package has started it" in output
    after = host.tree()
    difference = tree.compare(before, after)
    # debhelper's way: that the target was enabled is remembered until the purge, and it is masked meanwhile.
    memory = {path for path in difference.left if path.endswith(f"/{NAME}.target")}
    kept = {path for path in difference.left if after[path].kind != "d"} - memory
    # dnsmasq would still ask for Consul's names at our address.
    moved = {DNSMASQ_FILE: f"/etc/{NAME}/dnsmasq.conf"}
    # The settings file is the administrator's, and no conffile, so that no upgrade asks about it.
    assert kept == {moved.get(path, path) for path in conffiles} | {f"/etc/default/{NAME}", DNSMASQ_NOTE}
    assert (difference.changed, difference.missing) == ((), ())


def test_a_removal_leaves_nothing_running(host: Host) -> None:
    assert_nothing_runs(host)
    assert host.output(f"{DIG} {upstream.NAME}") == upstream.ADDRESS


def test_consuls_names_are_answered_at_once_after_a_removal(host: Host) -> None:
    """The site's own servers may know them."""
    assert "status: " in host.output("dig +time=2 +tries=1 consul.service.consul @127.0.0.1")


def test_a_login_shell_gets_no_address_that_is_gone(host: Host) -> None:
    """The script below profile.d is a conffile and stays until the purge."""
    assert host.file("/etc/profile.d/consul-docker-host.sh").exists
    assert host.output(["sh", "-lc", 'echo "${CONSUL_HTTP_ADDR-}${CONSUL_RPC_ADDR-}"']) == ""


def test_consul_does_not_run_on_removed_settings(host: Host) -> None:
    """What still runs would listen at an address that is gone, and could not be started again."""
    assert f"/run/{NAME}" not in host.output("ps -eo args=")


def test_an_install_after_a_removal_works(host: Host, installer: Installer) -> None:
    installer.install(host)
    wait_for_consul(host)
    assert host.failed_units() == ""
    assert host.file(DNSMASQ_FILE).exists


def test_a_purge_leaves_the_tree_as_it_was(host: Host, before: tree.Tree, installer: Installer) -> None:
    installer.purge(host)
    difference = tree.compare(before, host.tree())
    assert difference == tree.Difference(left=(), changed=(), missing=())
    assert host.file("/etc/environment").text.encode() == ENVIRONMENT


def test_a_purge_leaves_nothing_running(host: Host) -> None:
    assert_nothing_runs(host)
    assert host.output(f"{DIG} {upstream.NAME}") == upstream.ADDRESS


def test_consul_starts_without_the_package(host: Host) -> None:
    host.run("systemctl stop consul.service")
    assert f"/run/{NAME}" not in host.output("ps -eo args=")
    assert host.output("systemctl show --property=DropInPaths --value consul.service") == ""


def test_an_install_after_a_purge_works(host: Host, installer: Installer) -> None:
    installer.install(host)
    installer.become_server(host)
    assert host.output(f"{DIG} consul.service.consul") == host.address()


def test_a_consul_that_stops_in_the_middle_of_a_removal_leaves_no_failed_unit(host, installer):
    """A client needs seconds to leave its cluster, and then starts a unit whose script may be gone."""
    away = f"{NAME}-away.service"
    slow = f"/etc/systemd/system/{away}.d"
    host.run(f"mkdir {slow}")
    host.put(f"{slow}/busy.conf", f"[Service]\nExecStart=\nExecStart=sh -c 'sleep 8; /usr/lib/{NAME}/dns-gate wait'\n")
    host.run("systemctl daemon-reload")
    host.run(["sed", "-i", f"1a systemctl start {away}", f"/var/lib/dpkg/info/{NAME}.postrm"])
    installer.remove(host)
    host.wait_until(f"! systemctl is-active {away} | grep -q '^active\\|activating'", 20)
    host.run(f"rm -r {slow}")
    left = host.output(["systemctl", "list-units", "--no-legend", "--plain", f"{NAME}*"])
    host.run("systemctl reset-failed")
    installer.install(host)
    wait_for_consul(host)
    assert left == ""


def test_a_dnsmasq_that_was_turned_off_after_a_removal_does_not_serve_the_network_again(host, installer):
    question = f"{DIG} {upstream.NAME} @{host.address()}"
    assert host.output(question) == upstream.ADDRESS
    installer.remove(host)
    host.run("systemctl disable --now dnsmasq")
    installer.install(host)
    wait_for_consul(host)
    assert not host.file(DNSMASQ_NOTE).exists
    assert host.run(question, check=False).returncode == 9, "no server answers"
