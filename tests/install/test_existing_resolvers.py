"""Scenario: hosts whose resolv.conf belongs to a program keep their names beside the package, and after it has gone.

The programs are the distribution's own. Their settings are those that people ask about: signatures, a tunnel whose
servers replace all others, and a site that has IPv6 alone.
"""

import docker
import pytest

from consul_docker_host.testbed.lab import Lab
from tests.install.test_existing_names import (
    INSTALL,
    OUTSIDE,
    OUTSIDE_ADDRESS,
    PUBLIC_SERVER,
    READY_SECONDS,
    RESOLVED_PACKAGE,
    Existing,
    assert_answers,
    existing_host,
    with_downloads,
)
from tests.support.containers import upstream
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, NAME, Installer, wait_for_consul

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-12"),
    pytest.mark.long_also_on("debian-13"),
]

TUNNEL = "198.51.100.7"
IPV6 = "fd00:53::1"
# Stands for the server of a tunnel, or of a site: it knows the outside name, and one that no other server knows.
SERVER = (
    "ip address add {0} dev lo; "
    "systemd-run --quiet --unit=other-server dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file "
    f"--no-resolv --bind-interfaces --listen-address={{0}} --host-record={upstream.NAME},{upstream.ADDRESS} "
    "--host-record=only.site.lan,10.7.7.7"
)
# The engine gives containers no IPv6, not even between their own programs.
ENABLE_IPV6 = "unshare --mount sh -c 'mount -o remount,bind,rw /proc/sys; sysctl -qw net.ipv6.conf.lo.disable_ipv6=0'"
ONLY = "getent hosts only.site.lan | cut -d ' ' -f 1"
# A VPN whose server is asked for the company's names alone.
VPN = (
    "ip link add vpn0 type veth peer vpn1; ip link set vpn0 up; ip link set vpn1 up; "
    "ip address add 10.66.0.1/32 dev vpn0; "
    "systemd-run --quiet --unit=vpn-server dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv "
    "--bind-interfaces --listen-address=10.66.0.1 --host-record=db.corp.example,10.7.7.8; "
    "resolvectl dns vpn0 10.66.0.1; resolvectl domain vpn0 '~corp.example'"
)
RESOLVED = "[Resolve]\nDNS={upstream}\nDNSSEC=yes\nDNSOverTLS=opportunistic\n"
# The step that docs/operate/dns.md names for this release.
EXCEPT_CONSUL = (
    "systemctl --version | grep -q '^systemd 247' && echo consul >>/etc/dnssec-trust-anchors.d/site.negative"
)
HOSTS = {
    # Nobody signs the names of a site, so its administrator excepts them.
    "resolved that demands signatures, and a VPN": Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} {RESOLVED_PACKAGE}; "
        f"{EXCEPT_CONSUL}; systemctl restart systemd-resolved; {VPN}",
        files={
            "/etc/systemd/resolved.conf.d/site.conf": RESOLVED,
            "/etc/dnssec-trust-anchors.d/site.negative": "example\n",
        },
        resolv_conf="nameserver 127.0.0.53\noptions edns0 trust-ad\n",
        answers={OUTSIDE: upstream.ADDRESS, "getent hosts db.corp.example | cut -d ' ' -f 1": "10.7.7.8"},
        ours={"db.corp.example": "10.7.7.8", upstream.NAME: upstream.ADDRESS},
    ),
    # A common way to give containers the host's names. resolved must not ask dnsmasq for them in turn.
    "dnsmasq that asks resolved": Existing(
        setup=f"systemctl stop dnsmasq; {INSTALL} {RESOLVED_PACKAGE}; systemctl restart systemd-resolved dnsmasq",
        files={
            "/etc/systemd/resolved.conf.d/site.conf": "[Resolve]\nDNS={upstream}\n",
            "/etc/dnsmasq.d/site.conf": "interface=eth0\nbind-interfaces\nno-resolv\nserver=127.0.0.53\n",
        },
        resolv_conf="nameserver 127.0.0.53\noptions edns0 trust-ad\n",
        answers={OUTSIDE: upstream.ADDRESS, f"{DIG} {upstream.NAME} @{{host}}": upstream.ADDRESS},
    ),
    "openresolv with a tunnel whose servers replace all others": Existing(
        setup=f"systemctl disable --now dnsmasq; {SERVER.format(TUNNEL)}; {INSTALL} openresolv; "
        f"echo nameserver {TUNNEL} | resolvconf -a tun.wg0 -m 0 -x",
        answers={OUTSIDE: upstream.ADDRESS, ONLY: "10.7.7.7"},
        ours={"only.site.lan": "10.7.7.7", upstream.NAME: upstream.ADDRESS},
    ),
    "a name server that has IPv6 alone": Existing(
        setup=f"systemctl disable --now dnsmasq; {ENABLE_IPV6}; {SERVER.format(IPV6)}",
        resolv_conf=f"nameserver {IPV6}\n",
        answers={OUTSIDE: upstream.ADDRESS, ONLY: "10.7.7.7"},
        ours={"only.site.lan": "10.7.7.7", upstream.NAME: upstream.ADDRESS},
    ),
}


@pytest.fixture(scope="module")
def owners(engine: docker.DockerClient, ready: str) -> str:
    """Give the image of a host that can install the programs."""
    return with_downloads(engine, ready, "existing-resolvers", (RESOLVED_PACKAGE, "openresolv"))


@pytest.mark.parametrize("existing", HOSTS.values(), ids=[name.replace(" ", "-") for name in HOSTS])
def test_names_are_found_beside_the_package_and_after_it(
    lab: Lab, owners: str, upstream: Upstream, installer: Installer, existing: Existing
) -> None:
    consul = "getent hosts consul.service.consul | cut -d ' ' -f 1"
    with existing_host(lab, owners, "owned", upstream, existing) as host:
        assert_answers(host, existing.answers, "before")
        host.put(f"/etc/default/{NAME}", "ROLE=server\nBOOTSTRAP_EXPECT=1\nOPEN_GOSSIP=yes\n")
        installer.install(host)
        host.wait_until(f'[ "$({consul})" = {host.address()} ]', 60, what="the host finds Consul's names")
        ours = {f"{DIG} {name} @{ADDRESS}": address for name, address in existing.ours.items()}
        assert_answers(host, existing.answers | ours, "after the install")
        assert host.failed_units() == ""
        host.run([NAME, "apply"])
        assert_answers(host, existing.answers | ours, "after an apply")
        installer.purge(host)
        host.wait_until("! systemctl list-jobs --no-legend --plain | grep -q dnsmasq", READY_SECONDS)
        assert_answers(host, existing.answers, "after the purge")


@pytest.mark.not_on("debian-11")  # the libnss-resolve that fits its systemd cannot be downloaded
def test_programs_that_ask_resolved_keep_their_names_where_dnsmasq_answers_less(
    lab: Lab, owners: str, upstream: Upstream, installer: Installer
) -> None:
    """Beside a file of the administrator's, resolved asks the servers there unless a file of its own names others."""
    existing = Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} {RESOLVED_PACKAGE} libnss-resolve; rm -f /etc/resolv.conf; "
        f"echo nameserver {upstream.address} >/etc/resolv.conf; systemctl restart systemd-resolved",
        files={"/etc/dnsmasq.d/site.conf": "stop-dns-rebind\n"},
        answers={OUTSIDE: OUTSIDE_ADDRESS, "grep -c '^hosts:.* resolve ' /etc/nsswitch.conf": "1"},
    )
    image = with_downloads(lab.client, owners, "nss-resolve", ("libnss-resolve",))
    with existing_host(lab, image, "asked", upstream, existing) as host:
        assert_answers(host, existing.answers, "before")
        installer.install(host)
        assert_answers(host, existing.answers, "after the install")
        host.run("systemctl restart systemd-resolved")
        assert_answers(host, existing.answers, "after a restart")
        installer.purge(host)
        assert_answers(host, existing.answers, "after the purge")


def test_a_site_server_that_programs_ask_before_resolved_is_named_and_the_remedy_helps(
    lab: Lab, owners: str, upstream: Upstream, installer: Installer
) -> None:
    """It denies Consul's names, as a public server does."""
    existing = Existing(
        setup=f"systemctl disable --now dnsmasq; {PUBLIC_SERVER}; {INSTALL} {RESOLVED_PACKAGE}; "
        "ln -sf /run/systemd/resolve/resolv.conf /etc/resolv.conf; "
        "echo DNS=198.51.100.1 >>/etc/systemd/resolved.conf; systemctl restart systemd-resolved",
        answers={},
    )
    with existing_host(lab, owners, "direct", upstream, existing) as host:
        host.put(f"/etc/default/{NAME}", "ROLE=server\nBOOTSTRAP_EXPECT=1\nOPEN_GOSSIP=yes\n")
        installer.install(host)
        wait_for_consul(host)
        output = host.run([NAME, "check"], check=False).stdout
        assert "programs ask 198.51.100.1 first, not systemd-resolved" in output
        host.run(f"sed -i 's/^DNS=/DNS={ADDRESS} /' /etc/systemd/resolved.conf; systemctl restart systemd-resolved")
        host.wait_until("getent hosts consul.service.consul", READY_SECONDS, what="the remedy helps")
