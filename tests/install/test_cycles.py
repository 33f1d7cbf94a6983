"""Scenario: install, remove, purge and reinstall, again and again: no trace is left, and no process."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed import tree
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.deb_kit import Deb
from tests.install.kit import ENVIRONMENT, assert_nothing_runs
from tests.support.containers.upstream import Upstream
from tests.support.packages import NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13")]
CYCLES = 6
WAYS = {
    "purge": (("purge", NAME),),
    "remove, install, purge": (("remove", NAME), ("install",), ("purge", NAME)),
    "reinstall, purge": (("install", "--reinstall"), ("purge", NAME)),
}


@pytest.fixture(scope="module")
def host(lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer) -> Iterator[Host]:
    """Give a host on which all that the package depends on is at work already."""
    with lab.host(ready, name=f"{distribution.name}-cycles", resolv_conf=upstream.resolv_conf) as host:
        host.put("/etc/environment", ENVIRONMENT)
        installer.bring(host)
        yield host


@pytest.mark.timeout(1800)
def test_repeated_installs_and_purges_leave_no_file_or_process(host: Host, installer: Installer) -> None:
    before = host.tree()
    deb = Deb(host)
    for number in range(CYCLES):
        name, steps = list(WAYS.items())[number % len(WAYS)]
        deb.apt("install", installer.target)
        for verb, *rest in steps:
            deb.apt(verb, *(rest or []), *([installer.target] if verb == "install" else []))
        assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=()), name
        assert_nothing_runs(host)
        broken = host.output("find /etc /usr/lib/systemd -xdev -xtype l -newer /etc/environment")
        assert broken == "", name
