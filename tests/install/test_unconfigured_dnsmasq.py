"""A dnsmasq that ran before the package serves the network only if somebody has configured it."""

import pytest

from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.host import Host
from tests.install.release_kit import install_release
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.packages import ADDRESS, DIG, NAME, READY_SECONDS

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13", "rpm-12")]
MARKER = f"/var/lib/{NAME}/dnsmasq-everywhere"
START = "systemctl enable dnsmasq && systemctl restart dnsmasq"


def wait_for_answer(host: Host, address: str) -> None:
    host.wait_until(f"{DIG} {OUTSIDE} @{address} | grep -qx {OUTSIDE_ADDRESS}", READY_SECONDS)


def assert_closed(host: Host) -> None:
    wait_for_answer(host, ADDRESS)
    wait_for_answer(host, "127.0.0.1")
    assert host.run(f"{DIG} {OUTSIDE} @{host.address()}", check=False).returncode == 9, "no server answers"


def test_it_serves_the_network_only_if_it_was_configured(lab, ready, upstream, installer, distribution):
    with lab.host(ready, name=f"{distribution.name}-unconfigured", resolv_conf=upstream.resolv_conf) as host:
        host.run(START)
        assert "set DNS_LISTEN=" in installer.install(host).output
        assert_closed(host)
        assert host.file(MARKER).text == "unconfigured\n"
        installer.purge(host)
        assert host.service("dnsmasq").is_enabled

        # Enterprise Linux limits it to the loopback interface with this line.
        host.run("sed -i '/^interface=lo/d; /^bind-interfaces/d' /etc/dnsmasq.conf")
        host.put("/etc/dnsmasq.d/lan.conf", "host-record=router.lan,10.9.9.9\n")
        host.run(START)
        installer.install(host)
        wait_for_answer(host, ADDRESS)
        wait_for_answer(host, host.address())


@pytest.mark.family("deb")
def test_an_upgrade_leaves_it_open_and_check_names_the_remedy(lab, ready, upstream, installer):
    with lab.host(ready, name="unconfigured-upgrade", resolv_conf=upstream.resolv_conf) as host:
        host.run(START)
        # This release lets every dnsmasq that runs serve the network.
        install_release(host, "0.8.0", Family.DEB)
        wait_for_answer(host, host.address())
        installer.install(host)
        wait_for_answer(host, host.address())
        remedy = f"rm {MARKER} && {NAME} apply"
        host.wait_until(f"{NAME} check | tr -s ' \\n' ' ' | grep -qF '{remedy}'", READY_SECONDS)
        host.run(remedy)
        assert_closed(host)
