"""Scenario: rpm is killed in an installation or an erasure, and the same command, repeated, heals it."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed import tree
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.rpm_interrupted_kit import TARGET, assert_healed, upgrade_command
from tests.install.rpm_kit import Rpm, is_settled
from tests.install.step_kit import KILLS, Interruption, choose, scripts
from tests.support.containers.upstream import Upstream
from tests.support.packages import NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("rpm")]
# In systemctl's place: as if the power failed when a scriptlet asks for the preset, and the files are unpacked. An
# earlier question is answered as on a host without units.
POWER_FAILURE = """#!/bin/sh
case "$*" in *preset*) kill -9 $(pgrep -x rpm) $PPID ;; *) exit 1 ;; esac
"""
FAKE = "/var/tmp/systemctl"


@pytest.fixture(scope="module")
def host(
    lab: Lab, ready_base: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> Iterator[Host]:
    """Give a host without Consul, which takes its time to end, and with the package at hand."""
    with lab.host(ready_base, name=f"{distribution.name}-killed", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        yield host


@pytest.fixture(scope="module")
def before(host: Host) -> tree.Tree:
    """Give the host's tree before any version was installed."""
    return host.tree()


@pytest.mark.timeout(1800)
def test_a_killed_installation_recovers(host: Host, before: tree.Tree, installer: Installer) -> None:
    install = Interruption(host=host, command=upgrade_command(installer), back=lambda: Rpm(host).run("--erase", NAME))
    steps = install.steps()
    assert scripts(steps) == ["scriptlet-1", "scriptlet-2", "scriptlet-3"], "%pre, %post, %posttrans"
    for number, step in enumerate(choose(steps, KILLS)):
        # Where rpm alone is killed, as when memory is short, the script that it has started runs to its end.
        install.kill(step, is_all=number % 2 == 1)
        assert len(Rpm(host).versions()) <= 1
        assert_healed(host, installer)
        Rpm(host).run("--erase", NAME)
    assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=())


@pytest.mark.timeout(1800)
def test_a_killed_erasure_leaves_nothing_when_repeated(host: Host, before: tree.Tree, installer: Installer) -> None:
    def install() -> None:
        Rpm(host).run("--upgrade", installer.target)
        host.wait_until(lambda: is_settled(host), 30)

    install()
    erasure = Interruption(host=host, command=["rpm", "--force-debian", "--erase", NAME], back=install)
    steps = erasure.steps()
    assert scripts(steps) == ["scriptlet-1", "scriptlet-2"], "%preun, %postun"
    for number, step in enumerate(choose(steps, KILLS // 2)):
        erasure.kill(step, is_all=number % 2 == 1)
        if Rpm(host).versions():
            Rpm(host).run("--erase", NAME)
        assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=()), step
        assert host.failed_units() == ""
        install()
    Rpm(host).run("--erase", NAME)


def test_a_repeated_first_installation_is_not_treated_as_an_upgrade(host: Host, installer: Installer) -> None:
    """The package is in rpm's books by then, and the repetition is called an upgrade."""
    host.put(FAKE, POWER_FAILURE, mode=0o755)
    host.run(f"mount --bind {FAKE} /usr/bin/systemctl")
    result = host.run(["rpm", "--force-debian", "--upgrade", installer.target], check=False)
    host.run(f"umount /usr/bin/systemctl && rm {FAKE}")
    assert result.returncode == 137
    assert len(Rpm(host).versions()) == 1
    assert not host.service(TARGET).is_enabled
    assert_healed(host, installer)
    Rpm(host).run("--erase", NAME)


def test_a_read_only_etc_is_reported_and_the_repetition_succeeds(
    host: Host, before: tree.Tree, installer: Installer
) -> None:
    host.run(["rpm", "--force-debian", "--erase", NAME], check=False)
    host.run("mount --bind /etc /etc && mount -o remount,bind,ro /etc")
    failed = host.run(["rpm", "--force-debian", "--upgrade", installer.target], check=False)
    host.run("umount /etc")
    assert failed.returncode != 0
    # rpm finds no room on what it may not write to, and says that before it begins.
    assert "Read-only file system" in failed.output or "more space on the" in failed.output, failed.output
    assert Rpm(host).versions() == []
    assert_healed(host, installer)
    Rpm(host).run("--erase", NAME)
    assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=())
