"""A host that the real package of a release has set up is upgraded to today's package, and keeps all that it had."""

from dataclasses import dataclass

import pytest

from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import reboot
from tests.install.deb_kit import Deb
from tests.install.fallback_kit import assert_check_passes
from tests.install.release_kit import (
    CONFIGURE,
    DAEMON,
    FORMER_REGISTRAR,
    OWN_DAEMON,
    REGISTRAR,
    SETTINGS,
    install_release,
    state_of,
    wait_for_upgrade,
)
from tests.install.rpm_kit import Rpm
from tests.support.packages import ADDRESS, DIG, NAME, NEXT
from tests.support.releases import LAST_VERSION, OLDEST_VERSION

pytestmark = [pytest.mark.runs_on("debian-13"), pytest.mark.long_also_on("rpm-12")]
VERSIONS = [OLDEST_VERSION, pytest.param(LAST_VERSION, marks=[pytest.mark.slow, pytest.mark.needs("history")])]


@dataclass(frozen=True)
class Upgrade:
    """An upgraded host, and its state under the release."""

    host: Host
    before: dict[str, object]


@pytest.fixture(scope="module", params=VERSIONS)
def upgrade(request, lab, ready, upstream, distribution, installer):
    with lab.host(ready, name=f"{distribution.name}-{request.param}", resolv_conf=upstream.resolv_conf) as host:
        install_release(host, request.param, distribution.family)
        host.run(CONFIGURE)
        host.run(["systemctl", "mask", "--now", FORMER_REGISTRAR if request.param == OLDEST_VERSION else REGISTRAR])
        installer.become_server(host)
        host.run("consul kv put site/motto kept")
        host.wait_until(f"{DIG} web.service.eu-1.consul | grep -qFx {host.address()}", 30)
        before, version = state_of(host), host.output([NAME, "--version"])
        assert (before["NodeName"], before["encrypted"], before["own name"]) == ("kept", "true", "192.0.2.7")
        assert before["is given the key"]
        if (request.param, distribution.family) == (OLDEST_VERSION, Family.DEB):
            # The documented step: only the installed version's postrm can prevent dpkg's prompt for an edited file.
            installer.bring(host)
            Deb(host).apt("install", "-o", "Dpkg::Options::=--force-confold", installer.target)
        else:
            installer.install(host)
        assert host.output([NAME, "--version"]) != version
        wait_for_upgrade(host)
        yield Upgrade(host, before)


@pytest.mark.parametrize("moment", ["after the upgrade", "after a reboot"])
def test_settings_key_data_and_mask_are_kept_and_the_check_passes(upgrade, moment):
    host = upgrade.host
    if moment == "after a reboot":
        reboot(host)
        wait_for_upgrade(host)
        # The test bed overwrites resolv.conf at each boot, and no job waits for its repair.
        host.wait_until(f"grep -q '^nameserver {ADDRESS}' /etc/resolv.conf", 10)
    assert state_of(host) == upgrade.before
    assert_check_passes(host)
    assert host.output(f"systemctl show --value --property=LoadState {REGISTRAR}") == "masked"


def test_a_removal_undoes_what_the_release_has_changed(upgrade, installer, upstream):
    host = upgrade.host
    installer.remove(host)
    assert host.file(DAEMON).text == OWN_DAEMON
    assert host.file("/etc/resolv.conf").text == upstream.resolv_conf
    assert host.run(["grep", "-rsl", "169.*254", "/etc/environment", "/etc/consul.d"], check=False).stdout == ""


@pytest.mark.family("rpm")
def test_the_settings_are_kept_where_rpm_calls_posttrans_as_for_an_installation(lab, ready, upstream, installer):
    """Older versions of rpm do: https://github.com/rpm-software-management/rpm/pull/2176."""
    with lab.host(ready, name="older-rpm", resolv_conf=upstream.resolv_conf) as host:
        install_release(host, OLDEST_VERSION, Family.RPM)
        settings = host.file(SETTINGS).text + "DATACENTER=eu-1\n"
        host.put(SETTINGS, settings)
        installer.bring(host)
        Rpm(host).run("--upgrade", "--noposttrans", installer.target)
        script = host.output(["rpm", "--query", "--queryformat", "%{POSTTRANS}", NAME])
        output = host.run(["sh", "-c", script, "posttrans", "1"], seconds=180).output
        assert host.file(SETTINGS).text == settings
        assert NEXT not in output
