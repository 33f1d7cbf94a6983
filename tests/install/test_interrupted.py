"""Scenario: dpkg is killed in an installation or a removal, or /etc is read-only: a retry heals."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed import tree
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.deb_kit import Deb, heal
from tests.install.kit import assert_late_writers_leave_nothing
from tests.install.step_kit import KILLS, Interruption, choose, script_of, scripts
from tests.support.containers.upstream import Upstream
from tests.support.packages import NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13")]


@pytest.fixture(scope="module")
def host(lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer) -> Iterator[Host]:
    """Give a host with all that the package depends on, and the package at hand."""
    with lab.host(ready, name=f"{distribution.name}-killed", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        yield host


@pytest.fixture(scope="module")
def before(host: Host) -> tree.Tree:
    """Give the host's tree without the package."""
    return host.tree()


def assert_as_before(host: Host, before: tree.Tree) -> None:
    """Fail where the package has left something, or something does not run."""
    assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=())
    host.wait_until(lambda: host.failed_units() == "" and host.service("dnsmasq").is_active, 10, what="dnsmasq is back")


@pytest.mark.timeout(1800)
def test_an_install_killed_at_any_step_is_repaired(host: Host, before: tree.Tree, installer: Installer) -> None:
    deb = Deb(host)
    command = ["dpkg", "--force-confold", "--install", installer.target]
    install = Interruption(host=host, command=command, back=lambda: deb.dpkg("--purge", NAME))
    steps = install.steps()
    assert scripts(steps) == ["preinst", "postinst"]
    for number, step in enumerate(choose(steps, KILLS)):
        install.kill(step)
        deb.dpkg("--configure", "--pending", check=False)
        # Of one that was half unpacked dpkg knows no conffiles yet, and wants it installed before it removes it.
        if number % 2 and deb.status() and not deb.status().endswith("R"):
            # Given up instead of repeated: a purge leaves nothing either.
            deb.dpkg("--purge", NAME)
        else:
            heal(host, installer.target)
            deb.dpkg("--purge", NAME)
        assert_as_before(host, before)


@pytest.mark.timeout(1800)
def test_a_purge_killed_at_any_step_leaves_nothing_when_repeated(
    host: Host, before: tree.Tree, installer: Installer
) -> None:
    deb = Deb(host)
    deb.dpkg("--install", installer.target)
    command = ["dpkg", "--purge", NAME]
    purge = Interruption(host=host, command=command, back=lambda: deb.dpkg("--install", installer.target))
    steps = purge.steps()
    assert scripts(steps) == ["prerm", "postrm"]
    for step in choose(steps, KILLS // 2):
        purge.kill(step)
        deb.dpkg("--purge", NAME)
        assert_as_before(host, before)
        deb.dpkg("--install", installer.target)
    deb.dpkg("--purge", NAME)


@pytest.mark.parametrize(("action", "script", "place"), [("--install", "preinst", 0), ("--remove", "postrm", -1)])
def test_a_repeated_script_knows_that_dnsmasq_ran_before_the_package(host, before, installer, action, script, place):
    deb = Deb(host)

    def back():
        deb.dpkg("--purge", NAME)
        if action == "--remove":
            deb.dpkg("--install", installer.target)

    back()
    arguments = [action, NAME if action == "--remove" else installer.target]
    interruption = Interruption(host=host, command=["dpkg", *arguments], back=back)
    interruption.kill([step for step in interruption.steps() if script_of(step) == script][place])
    deb.dpkg(*arguments)
    deb.dpkg("--purge", NAME)
    assert_as_before(host, before)


def test_a_start_that_is_under_way_does_not_hinder_a_purge(host: Host, installer: Installer) -> None:
    Deb(host).dpkg("--install", installer.target)
    assert_late_writers_leave_nothing(host, ["dpkg", "--purge", NAME])


def test_a_read_only_etc_is_reported_and_a_retry_succeeds(host: Host, before: tree.Tree, installer: Installer) -> None:
    deb = Deb(host)
    deb.dpkg("--purge", NAME)
    host.run("mount --bind /etc /etc && mount -o remount,bind,ro /etc")
    failed = deb.dpkg("--install", installer.target, check=False)
    host.run("umount /etc")
    assert failed.returncode != 0
    assert "Read-only file system" in failed.output
    heal(host, installer.target)
    deb.dpkg("--purge", NAME)
    assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=())
