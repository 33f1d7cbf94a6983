"""Scenario: an install asks no question at a terminal, and the network just one: who knows Consul's names."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.distributions import Distribution, Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.rpm_kit import is_settled
from tests.support.containers.upstream import Upstream
from tests.support.packages import INSTALL_SECONDS, Installer

INSTALL = {Family.DEB: "dpkg --install", Family.RPM: "rpm --force-debian --install"}
pytestmark = [pytest.mark.runs_on("debian-13"), pytest.mark.long_also_on("rpm-12")]
# What root's programs send. Consul and dnsmasq, which ask the network for an existing, are not root's.
COUNTER = """
table inet story {
    counter sent { }
    counter asked { }
    chain output {
        type filter hook output priority 0;
        meta skuid 0 oifname != "lo" udp dport 53 counter name asked accept
        meta skuid 0 oifname != "lo" counter name sent
    }
}
"""
COUNTED = "nft --json list counter inet story {} | jq '.nftables[1].counter.packets'"
SENT, ASKED = COUNTED.format("sent"), COUNTED.format("asked")
# The resolver asks again where a server refuses to answer.
MOST_QUESTIONS = 2


@pytest.fixture(scope="module")
def host(lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer) -> Iterator[Host]:
    """Give a host with Consul and all that the package depends on, where root's packets are counted."""
    with lab.host(ready, name=f"{distribution.name}-quiet", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        host.put("/srv/counter", COUNTER)
        host.run("nft -f /srv/counter")
        yield host


def test_an_install_prompts_for_nothing_and_only_queries_consuls_names(
    host: Host, upstream: Upstream, installer: Installer, distribution: Distribution
) -> None:
    host.run(f"bash -c 'echo x >/dev/udp/{upstream.address}/9'")
    assert host.output(SENT) == "1", "nothing is counted"
    output = host.run(
        f"{INSTALL[distribution.family]} {installer.target} </dev/null", seconds=INSTALL_SECONDS, environment={}
    )
    # What was started without waiting belongs to it.
    host.wait_until(lambda: is_settled(host), 30)
    assert host.output(SENT) == "1"
    assert 1 <= int(host.output(ASKED)) <= MOST_QUESTIONS
    assert "?" not in output.output
