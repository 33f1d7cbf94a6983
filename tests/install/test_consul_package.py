"""HashiCorp's package is upgraded, removed, purged and installed again below ours."""

import pytest

from consul_docker_host.testbed.consul import consul_package
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.rpm import CONSUL_REPOSITORY
from tests.install.deb_kit import Deb
from tests.install.rpm_kit import Rpm
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13", "rpm-12")]

KEY = f"/etc/{NAME}/gossip.key"
PROCESS = "systemctl show --property=MainPID --value consul"


@pytest.fixture(scope="module")
def install_consul(server, distribution):
    """Give a function that installs Consul's package; over the same version, its scripts act as in an upgrade."""
    server.run(f"consul keygen | install -m 0640 -g consul /dev/stdin {KEY}")
    server.run(f"echo GOSSIP_KEY_FILE={KEY} >>/etc/default/{NAME} && {NAME} apply")
    wait_for_consul(server)
    server.run("consul kv put kept value")
    if distribution.family is Family.DEB:
        package = Deb(server).put(consul_package())
        return lambda: Deb(server).dpkg("--install", package)
    package = server.output(f"ls {CONSUL_REPOSITORY}/consul-*.rpm")
    return lambda: Rpm(server).run("--reinstall", package)


def assert_serves(host):
    wait_for_consul(host)
    assert host.output("consul kv get kept") == "value"
    assert "encrypted = true" in host.output("consul info")
    host.wait_until(f'{NAME} check --json | jq -e \'.links[] | select(.name == "consul") | .state == "ok"\'', 30)
    assert host.failed_units() == ""
    # It applies the package 5 s after Consul's program has changed, and would start Consul during the next removal.
    host.wait_until(f"systemctl show --property=ActiveState --value {NAME}-late.service | grep -x inactive", 60)


def assert_only_consul_is_missing(host):
    assert host.run("pgrep -x consul", check=False).stdout == ""
    assert host.output(f"{DIG} {OUTSIDE} @{ADDRESS}") == OUTSIDE_ADDRESS
    assert host.output(f"getent hosts {OUTSIDE}").split()[0] == OUTSIDE_ADDRESS
    assert host.service(f"{NAME}.target").is_active
    assert "install consul" in host.run([NAME, "check"], check=False).stdout
    assert host.failed_units() == ""


def test_an_upgrade_restarts_the_agent_with_our_settings(server, install_consul):
    before = server.output(PROCESS)
    install_consul()
    assert server.output(PROCESS) not in {before, "0"}
    assert_serves(server)


@pytest.mark.family("deb")
def test_the_agent_is_back_after_a_removal_and_an_installation(server, install_consul):
    Deb(server).dpkg("--remove", "consul")
    assert_only_consul_is_missing(server)
    install_consul()
    assert_serves(server)


def test_the_agent_is_back_with_a_new_account_after_a_purge(server, install_consul, distribution):
    former = server.output("id consul")
    if distribution.family is Family.DEB:
        Deb(server).dpkg("--purge", "consul")
    else:
        Rpm(server).run("--erase", "consul")
    assert server.run("getent passwd consul || getent group consul", check=False).stdout == ""
    server.run(f"{NAME} apply")
    assert_only_consul_is_missing(server)
    # Another package's account gets the free numbers.
    server.run("useradd --system --user-group other")
    install_consul()
    assert server.output("id consul") != former
    assert_serves(server)
    # The key's group is now the other account's.
    remedy = f"chown root:consul {KEY}"
    assert remedy in server.run([NAME, "check"], check=False).stdout
    server.run(f"{remedy} && {NAME} apply")
