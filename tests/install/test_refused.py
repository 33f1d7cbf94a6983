"""Scenario: a host whose network uses our address for something else does not get the package, and loses nothing."""

import pytest

from consul_docker_host.testbed import tree
from consul_docker_host.testbed.distributions import Distribution, Family
from consul_docker_host.testbed.lab import Lab
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, INSTALL_SECONDS, NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.long_also_on("rpm-12")]
INSTALL = {Family.DEB: "dpkg --install", Family.RPM: "rpm --force-debian --upgrade"}
# A provider's gateway. While this host has the address itself, the kernel refuses the route.
NEIGHBOUR = "ip link add up0 type veth peer name up1 && ip link set up0 up && ip link set up1 up"
ROUTE = f"ip route replace 198.51.100.0/24 via {ADDRESS} dev up0 onlink"


def test_a_host_with_a_gateway_of_this_address_does_not_get_the_package(
    lab: Lab, ready_base: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> None:
    with lab.host(ready_base, name=f"{distribution.name}-refused", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        host.run(f"{NEIGHBOUR} && {ROUTE}")
        before = host.tree()
        install = f"{INSTALL[distribution.family]} {installer.target}"
        refused = host.run(install, check=False, seconds=INSTALL_SECONDS)
        assert refused.returncode != 0
        assert f"this host already uses {ADDRESS}: it is the gateway of up0" in refused.output
        assert tree.compare(before, host.tree()) == tree.Difference(left=(), changed=(), missing=())
        host.run(ROUTE)
        host.run("ip link delete up0")
        host.run(install, seconds=INSTALL_SECONDS)
        host.wait_until(f"ip -4 -o address show dev dummy0 | grep -qF {ADDRESS}/32", 20)
        # One that comes later is reported, and the package goes on.
        host.run(f"{NEIGHBOUR} && ip address add 169.254.1.2/30 dev up0")
        assert "is used twice: up0 leads to 169.254.1.0/30" in host.run([NAME, "check"], check=False).output
