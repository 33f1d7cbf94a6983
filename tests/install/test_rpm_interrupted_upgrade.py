"""Scenario: rpm is killed or the disk is full in an upgrade, and the same command, repeated, heals it."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed import tree
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import put_file
from consul_docker_host.testbed.lab import Lab
from tests.install.kit import FILL
from tests.install.rpm_interrupted_kit import NEXT_SECOND, TARGET, assert_healed, upgrade_command
from tests.install.rpm_kit import Rpm, is_settled
from tests.install.step_kit import KILLS, Interruption, choose, scripts, spread
from tests.support.containers.upstream import Upstream
from tests.support.packages import NAME, Installer
from tests.support.variants import build_variant

pytestmark = [pytest.mark.long, pytest.mark.family("rpm")]
EARLIER = "/var/tmp/earlier.rpm"


@pytest.fixture(scope="module")
def host(
    lab: Lab,
    ready_base: str,
    upstream: Upstream,
    distribution: Distribution,
    installer: Installer,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Host]:
    """Give a host without Consul, which takes its time to end, and with two versions at hand."""
    earlier = build_variant(tmp_path_factory.mktemp("earlier"), "rpm", settings='[package]\nversion = "0.0.9"')
    with lab.host(ready_base, name=f"{distribution.name}-killed-upgrade", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        put_file(host.container, EARLIER, earlier)
        yield host


@pytest.fixture(scope="module")
def before(host: Host) -> tree.Tree:
    """Give the host's tree before any version was installed."""
    return host.tree()


@pytest.fixture(scope="module")
def clean(host: Host, before: tree.Tree, installer: Installer) -> tree.Tree:
    """Give the host's tree with the package, as an undisturbed installation leaves it."""
    Rpm(host).run("--upgrade", installer.target)
    host.wait_until(lambda: is_settled(host), 30)
    after = host.tree()
    Rpm(host).run("--erase", NAME)
    return after


@pytest.fixture(scope="module")
def upgrade(host: Host, clean: tree.Tree, installer: Installer) -> Interruption:
    """Give the upgrade from the earlier version."""
    return Interruption(host=host, command=upgrade_command(installer), back=lambda: go_back(host))


@pytest.fixture(scope="module")
def upgrade_steps(host: Host, upgrade: Interruption) -> list[str]:
    """Give the steps of an undisturbed upgrade."""
    go_back(host)
    return upgrade.steps()


def go_back(host: Host) -> None:
    """Bring the earlier version to work."""
    Rpm(host).run("--upgrade", "--oldpackage", "--replacepkgs", EARLIER)
    host.wait_until(lambda: is_settled(host), 30)


@pytest.mark.timeout(1800)
def test_a_killed_upgrade_recovers(
    host: Host, clean: tree.Tree, upgrade: Interruption, upgrade_steps: list[str], installer: Installer
) -> None:
    ran = ["scriptlet-1", "scriptlet-2", "scriptlet-3", "scriptlet-4", "scriptlet-5"]
    assert scripts(upgrade_steps) == ran, "%pre, %post, %preun and %postun of the earlier version, %posttrans"
    for number, step in enumerate(choose(upgrade_steps, KILLS)):
        go_back(host)
        upgrade.kill(step, is_all=number % 2 == 1)
        assert host.service(TARGET).is_active
        assert_healed(host, installer)
    host.wait_until(lambda: is_settled(host), 30)
    assert tree.compare(clean, host.tree()) == tree.Difference(left=(), changed=(), missing=())


def test_disabled_stays_disabled_when_the_upgrade_was_killed(
    host: Host, before: tree.Tree, upgrade: Interruption, upgrade_steps: list[str], installer: Installer
) -> None:
    go_back(host)
    host.run(["systemctl", "disable", TARGET])
    upgrade.kill(spread(upgrade_steps, 1)[0], is_all=False)
    host.run(NEXT_SECOND)
    Rpm(host).run("--upgrade", "--replacepkgs", installer.target)
    assert not host.service(TARGET).is_enabled
    Rpm(host).run("--erase", NAME)
    assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=())


@pytest.mark.parametrize("folder", [f"/usr/lib/{NAME}", "/usr/lib/systemd/system"])
def test_a_full_disk_leaves_the_old_version_whole(host: Host, installer: Installer, folder: str) -> None:
    go_back(host)
    host.run(FILL.format(folder=folder))
    failed = host.run(["rpm", "--force-debian", "--upgrade", installer.target], check=False)
    whole = host.run(f"diff -r /var/tmp/full {folder}", check=False).returncode
    host.run(f"umount {folder}; rm -rf /var/tmp/full")
    assert failed.returncode != 0
    assert "needs" in failed.output or "No space left" in failed.output, failed.output
    assert (Rpm(host).versions(), whole) == (["0.0.9"], 0), failed.output
    assert_healed(host, installer)
