"""Hosts with netplan: the uplink is never reconfigured, and an interface of our usual name keeps its address."""

import docker
import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab, reboot
from tests.install.deb_kit import Deb
from tests.install.test_existing_names import INSTALL, RESOLVED_PACKAGE, with_downloads
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DNS_ANSWERS, NAME, Installer

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-12"),
    pytest.mark.long_also_on("debian-13"),
]

UPLINK = """network:
  version: 2
  renderer: networkd
  ethernets:
    eth0:
      addresses: [{address}/24]
      link-local: []
      accept-ra: false
      routes: [{{to: 0.0.0.0/0, via: {gateway}}}]
"""
OWN = "10.99.0.1"
OWN_LINK = f"""  bridges:
    dummy0:
      addresses: [{OWN}/32]
      optional: true  # a bridge without ports has no carrier, for which netplan 1.1 makes a boot wait
"""
HAS_OWN = f"ip -4 -o address show dev dummy0 | grep -qF ' {OWN}/32 '"
# As keepalived or a cloud's agent adds them.
ADD_FOREIGN = "ip address add 198.51.100.9/32 dev eth0 && ip route add 203.0.113.0/24 dev eth0"
UPLINK_STATE = "ip -4 -o address show dev eth0; ip -4 route show dev eth0"
# Beside a server in resolved.conf, resolved needs the DNS settings of our interface.
USE_RESOLVED = """
mkdir -p /etc/systemd/resolved.conf.d
printf '[Resolve]\\nDNS={upstream}\\n' >/etc/systemd/resolved.conf.d/a-site.conf
ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
systemctl enable systemd-resolved && systemctl restart systemd-resolved
"""


@pytest.fixture(scope="module")
def image(engine: docker.DockerClient, ready: str) -> str:
    return with_downloads(engine, ready, "netplan", (f"netplan.io {RESOLVED_PACKAGE}",))


def use_netplan(host: Host, more: str = "") -> None:
    gateway = host.output("ip -4 route show default | cut -d' ' -f3")
    host.run(f"{INSTALL} netplan.io", seconds=120)
    host.put("/etc/netplan/site.yaml", UPLINK.format(address=host.address(), gateway=gateway) + more, mode=0o600)
    host.run("set -e; netplan generate; systemctl enable systemd-networkd; systemctl restart systemd-networkd")
    host.wait_until("networkctl --no-legend list eth0 | grep -q configured", 30)


def assert_resolves(host: Host, address: str, when: str) -> None:
    host.wait_until(f"resolvectl query -i dummy0 consul.service.consul | grep -qF {address}", 30, what=when)
    for name, answer in (("consul.service.consul", address), (OUTSIDE, OUTSIDE_ADDRESS)):
        query = f"resolvectl flush-caches && getent ahostsv4 {name} | grep -q '^{answer} '"
        host.wait_until(query, 30, what=f"{when}: {name} resolves")


def test_foreign_addresses_and_routes_of_the_uplink_stay(lab, image, upstream, installer):
    with lab.host(image, name="floating", resolv_conf=upstream.resolv_conf) as host:
        host.run(f"{INSTALL} {RESOLVED_PACKAGE}", seconds=120)
        host.run(USE_RESOLVED.format(upstream=upstream.address))
        use_netplan(host)
        address = host.address()
        host.run(ADD_FOREIGN)
        before = host.output(UPLINK_STATE)

        def assert_harmless(name, step):
            # Ubuntu's netplan rewrites its files at each daemon-reload; then any reload resets the uplink.
            host.run("netplan generate")
            step()
            host.wait_until('[ -z "$(systemctl list-jobs --no-legend)" ]', 60)
            assert host.output(UPLINK_STATE) == before, name

        def heal(command):
            host.run(f"ip link delete dummy0; {command}")
            host.wait_until(f"ip -4 -o address show dev dummy0 up | grep -qF {ADDRESS}/32", 30)

        assert_harmless("installation", lambda: installer.install(host))
        host.put(f"/etc/default/{NAME}", f"ROLE=server\nBOOTSTRAP_EXPECT=1\nOPEN_GOSSIP=yes\nHOST_IP={address}\n")
        assert_harmless("apply", lambda: host.run(f"{NAME} apply"))
        assert_resolves(host, address, "after the installation")
        assert_harmless("upgrade", lambda: Deb(host).dpkg("--install", installer.target))
        assert_harmless("healing", lambda: heal(":"))
        assert_resolves(host, address, "after healing")
        assert_harmless("the remedy of check", lambda: heal(f"systemctl restart {NAME}-link"))
        snippet = (ROOT / "packaging/cloud-init/inline.sh").read_text()
        assert_harmless("cloud-init", lambda: host.run(snippet))
        assert_harmless("removal", lambda: installer.remove(host))
        assert not host.file("/sys/class/net/dummy0").exists
        assert_harmless("second installation", lambda: installer.install(host))

        # The control: a reload does delete them. `netplan apply` does this, but also needs a writable /sys.
        host.run("netplan generate && networkctl reload && networkctl reconfigure eth0")
        host.wait_until("! ip address show dev eth0 | grep -F 198.51.100.9", 30)
        # On a kernel without dummy interfaces ours is a bridge, which networkd does not take over.
        if host.output("ip -o link show type dummy"):
            host.wait_until(f"networkctl status dummy0 | grep -q 0-{NAME}.network", 30)
        assert_resolves(host, address, "after a reload of networkd")
        host.run("systemctl restart systemd-networkd")
        host.wait_until("networkctl --no-legend list eth0 | grep -q configured", 30)
        assert_resolves(host, address, "after a restart of networkd")
        assert f"{ADDRESS}/32 scope global" in host.output("ip -4 -o address show dev dummy0")

        host.run(ADD_FOREIGN)
        before = host.output(UPLINK_STATE)
        assert_harmless("purge", lambda: installer.purge(host))
        assert not host.file("/sys/class/net/dummy0").exists


def assert_works(host: Host, when: str) -> None:
    """Fail unless their interface has its address, and dnsmasq answers at ours."""
    host.wait_until(HAS_OWN, 30, what=f"{when}: {OWN} on dummy0")
    host.wait_until(DNS_ANSWERS, 30, what=f"{when}: dnsmasq answers")
    assert host.output(f"ip -4 -o address show to {ADDRESS} | awk '{{ print $2 }}'") == "consul0", when
    assert host.failed_units() == "", when


def test_an_interface_of_netplans_keeps_its_address(
    lab: Lab, image: str, upstream: Upstream, installer: Installer
) -> None:
    with lab.host(image, name="netplan", resolv_conf=upstream.resolv_conf) as host:
        use_netplan(host, OWN_LINK)
        host.wait_until(HAS_OWN, 30)
        installer.install(host)
        assert_works(host, "after the install")
        reboot(host)
        assert_works(host, "after a boot")
        host.run("set -e; netplan generate; networkctl reload; systemctl restart systemd-networkd")
        assert_works(host, "after a change of netplan's")
        installer.purge(host)
        host.wait_until(HAS_OWN, 10)
        assert host.run("ip link show dev consul0", check=False).returncode != 0
