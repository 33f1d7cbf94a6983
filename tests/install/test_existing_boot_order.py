"""Scenario: an interface and a firewall that the administrator set up come up at each boot, also beside the package.

The interface has the name of ours. The firewall's rules may have names, so it starts when names are answered.
"""

import docker
import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab, reboot
from tests.install.test_existing_names import INSTALL, with_downloads
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DNS_ANSWERS, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

OWN = "10.255.0.1"
# A bridge is what any kernel has.
INTERFACES = f"""auto dummy0
iface dummy0 inet static
    address {OWN}/32
    pre-up ip link add dummy0 type bridge
    post-down ip link delete dummy0
"""
FIREWALL = """[Unit]
After=nss-lookup.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/nft add table ip site
[Install]
WantedBy=multi-user.target
"""
WORKS = (
    f"ip -4 -o address show dev dummy0 | grep -qF ' {OWN}/32 '",
    f"! ip -4 -o address show dev dummy0 | grep -qF ' {ADDRESS}/'",
    "systemctl is-active networking nftables",
    "nft list table ip site",
)


def assert_works(host: Host, when: str, *more: str) -> None:
    for command in (*WORKS, *more):
        host.wait_until(command, 20, what=f"{when}: {command}")


def test_an_interface_and_a_firewall_come_up_as_before(
    engine: docker.DockerClient, lab: Lab, ready: str, upstream: Upstream, installer: Installer
) -> None:
    image = with_downloads(engine, ready, "existing-boot-order", ("ifupdown",))
    with lab.host(image, name="existing", resolv_conf=upstream.resolv_conf) as host:
        host.run(f"{INSTALL} ifupdown", seconds=60)
        host.put("/etc/network/interfaces", INTERFACES)
        host.put("/etc/systemd/system/nftables.service", FIREWALL)
        host.run("systemctl daemon-reload; systemctl enable networking nftables; systemctl restart networking nftables")
        assert_works(host, "before")

        installer.install(host)

        assert_works(host, "after the install", DNS_ANSWERS)
        # Meanwhile the package restores what it misses.
        host.run("ifdown dummy0; sleep 3; ifup dummy0")
        assert_works(host, "after a restart of the interface", DNS_ANSWERS)
        reboot(host)
        assert_works(host, "after a boot", DNS_ANSWERS)
        assert host.failed_units() == ""
        assert "ordering cycle" not in host.output("journalctl -b --no-pager")

        installer.purge(host)
        assert_works(host, "after the purge")
        assert ADDRESS not in host.output("ip -4 -o address")
