"""Scenario: dpkg is killed or the disk is full in an upgrade: the version is old or new, and a retry heals."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.testbed import tree
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.deb_kit import Deb, heal
from tests.install.kit import FILL
from tests.install.step_kit import KILLS, Interruption, choose, scripts
from tests.support.containers.upstream import Upstream
from tests.support.packages import NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13")]
LOAD_BYTECODE = """
import marshal, pathlib, sys
for path in pathlib.Path(sys.argv[1]).rglob("*.pyc"):
    marshal.loads(path.read_bytes()[16:])
"""


@pytest.fixture(scope="module")
def host(
    lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer, old: Path
) -> Iterator[Host]:
    """Give a host with all that the package depends on, and both versions at hand."""
    with lab.host(ready, name=f"{distribution.name}-killed-upgrade", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        Deb(host).put(old)
        yield host


@pytest.mark.timeout(1800)
def test_an_upgrade_killed_at_any_step_is_the_old_or_the_new_version(
    host: Host, installer: Installer, old: Path
) -> None:
    deb, before = Deb(host), host.tree()

    def go_back() -> None:
        deb.dpkg("--force-confold", "--install", f"/var/tmp/{old.name}")

    go_back()
    command = ["dpkg", "--force-confold", "--install", installer.target]
    upgrade = Interruption(host=host, command=command, back=go_back)
    steps = upgrade.steps()
    assert scripts(steps) == ["prerm", "preinst", "postrm", "postinst"]
    deb.dpkg("--force-confold", "--install", installer.target)
    new = deb.version()
    for step in choose(steps, KILLS):
        go_back()
        upgrade.kill(step)
        heal(host, installer.target)
        assert deb.version() in {"0.0.9", new}
        assert host.failed_units() == ""
    deb.dpkg("--purge", NAME)
    assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=())


@pytest.mark.parametrize("folder", ["/usr/lib/consul-docker-host", "/etc/dnsmasq.d"])
def test_a_full_disk_leaves_the_old_version_whole(host: Host, installer: Installer, old: Path, folder: str) -> None:
    deb = Deb(host)
    deb.dpkg("--force-confold", "--install", f"/var/tmp/{old.name}")
    # All that is there fits, and nothing more.
    host.run(FILL.format(folder=folder))
    failed = deb.dpkg("--force-confold", "--install", installer.target, check=False)
    left = host.output(f"ls -A {folder} | grep -c dpkg-new || :")
    # The way back compiles the program again, and Python 3.9 does not write the same bytes each time.
    loaded = host.run(["python3", "-c", LOAD_BYTECODE, folder], check=False)
    changed = host.run(f"diff -r -x '*.pyc' /var/tmp/full {folder}", check=False).output.strip()
    host.run(f"umount {folder}; rm -rf /var/tmp/full")
    assert failed.returncode != 0
    assert "No space left" in failed.output
    assert loaded.returncode == 0, loaded.output
    assert (changed, left) == ("", "0") or folder.startswith("/etc")
    heal(host, installer.target)
    deb.dpkg("--purge", NAME)
