"""Scenario: on hosts with firewalls and bridges of other people, a container is let in, or the remedy lets it in.

Each firewall is a real one. A network namespace is the container, and a stand-in for the docker command reports it,
because these hosts cannot run Docker.
"""

import json
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.bases import Bases
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.support.containers.settled import ready_image
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, DNS_ANSWERS, NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13")]

FOLDER = "/run/firewall-story"
DOCKER = f"""#!/bin/sh
cd {FOLDER}
case "$1 $2" in
    ps*) printf 'app\\tappnet\\t\\n{NAME}-registrator\\thost\\t\\n' ;;
    network*) echo 'appnet false' ;;
    container*)
        printf '[{{"Name": "/app", "State": {{"Pid": %d}}, "HostConfig": {{"Dns": ["{ADDRESS}"]}}, ' "$(cat pid)"
        printf '"NetworkSettings": {{"Networks": {{"appnet": {{"IPAddress": "172.30.0.2"}}}}}}}}]'
        ;;
esac
"""
CONTAINER = f"""
set -e
# A kernel without modules has no list of them, and Debian 11's firewalld fails on that.
[ -e /proc/modules ] || sed -i s,/proc/modules,/dev/null, /usr/lib/python3/dist-packages/firewall/core/modules.py
# It leaves its rules behind if it is stopped while it starts, or fails while it stops.
systemctl disable --now firewalld
nft flush ruleset
mkdir -p {FOLDER} /etc/docker
ip link add appnet type bridge
ip address add 172.30.0.1/24 dev appnet
ip link set appnet up
ip netns add app
ip link add veth-app type veth peer name eth0 netns app
ip link set veth-app master appnet up
ip -n app address add 172.30.0.2/24 dev eth0
ip -n app link set eth0 up
ip -n app route add default via 172.30.0.1
systemd-run --quiet --unit=app --property=NetworkNamespacePath=/run/netns/app sleep infinity
systemctl show --value -p MainPID app >{FOLDER}/pid
"""
ASK = f"ip netns exec app {DIG} +tries=1 chaos txt cachesize.bind @{ADDRESS}"

REJECTING = """
iptables -A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
iptables -A INPUT -p icmp -j ACCEPT
iptables -A INPUT -i lo -j ACCEPT
iptables -A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT
iptables -A INPUT -j REJECT --reject-with icmp-host-prohibited
"""
# As the images of Oracle Cloud have them.
INSTANCE_SERVICES = """
iptables -N InstanceServices
iptables -A OUTPUT -d 169.254.0.0/16 -j InstanceServices
iptables -A InstanceServices -d 169.254.0.2/32 -p tcp -m owner --uid-owner 0 -m tcp --dport 3260 -j ACCEPT
iptables -A InstanceServices -d 169.254.169.254/32 -p udp -m udp --dport 53 -j ACCEPT
iptables -A InstanceServices -d 169.254.0.0/16 -p tcp -m comment --comment 'See "Images"' -j REJECT \
    --reject-with tcp-reset
iptables -A InstanceServices -d 169.254.0.0/16 -p udp -m comment --comment 'See "Images"' -j REJECT
"""
NFT = """
nft 'add table inet story'
nft 'add chain inet story input { type filter hook input priority 0; policy drop; }'
nft 'add rule inet story input ct state vmap { established : accept, related : accept, invalid : drop }'
nft 'add rule inet story input iifname { "lo", "eth0" } accept'
"""
# The commands that set a firewall up and remove it, and the beginning of the remedy.
FIREWALLS = {
    "a last rule that rejects": (REJECTING, "iptables -F", f"iptables -I INPUT -d {ADDRESS} -j ACCEPT"),
    "a policy": (
        "iptables -A INPUT -i lo -j ACCEPT; iptables -P INPUT DROP",
        "iptables -P INPUT ACCEPT; iptables -F",
        f"iptables -I INPUT -d {ADDRESS} -j ACCEPT",
    ),
    "nftables": (NFT, "nft delete table inet story", f"nft insert rule inet story input ip daddr {ADDRESS} accept"),
    "two tables of nftables": (
        NFT + NFT.replace("story", "other"),
        "nft delete table inet story; nft delete table inet other",
        f"nft insert rule inet other input ip daddr {ADDRESS} accept && nft insert rule inet story",
    ),
    "ufw": ("ufw --force enable", "ufw --force disable; ufw --force reset", f"ufw allow to {ADDRESS}"),
    "firewalld, in no zone": (
        "systemctl start firewalld",
        "systemctl stop firewalld; rm -f /etc/firewalld/zones/*",
        "firewall-cmd --zone=trusted --add-interface=appnet && firewall-cmd --permanent --zone=trusted",
    ),
    "firewalld, in a zone": (
        "systemctl start firewalld; firewall-cmd --zone=work --add-interface=appnet",
        "systemctl stop firewalld; rm -f /etc/firewalld/zones/*",
        "firewall-cmd --zone=work --add-rich-rule=",
    ),
}


@pytest.fixture(scope="module")
def host(
    bases: Bases, lab: Lab, upstream: Upstream, distribution: Distribution, installer: Installer
) -> Iterator[Host]:
    """Give a host with the package, with three firewalls at hand, and with a container on a bridge of its own name."""
    base = bases.host("firewalld", "iptables", "ufw")
    image = ready_image(lab, base, f"{distribution.name}-firewalls", installer)
    with lab.host(image, name=f"{distribution.name}-firewalls", resolv_conf=upstream.resolv_conf) as host:
        host.run(CONTAINER)
        host.put("/usr/local/bin/docker", DOCKER, mode=0o755)
        installer.install(host)
        host.wait_until(DNS_ANSWERS, 20, what="dnsmasq answers")
        yield host


def lines(host: Host) -> dict[str, dict[str, str]]:
    """Return the lines of the check by their names."""
    report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
    return {item["name"]: item for item in report["links"]}


def test_an_unlisted_bridge_is_blocked_and_check_names_the_setting(host: Host) -> None:
    found = lines(host)
    assert host.run(ASK, check=False).returncode != 0
    assert (found["guard"]["state"], found["guard"]["text"].split()[0]) == ("warn", "appnet")
    assert "the guard blocks its bridge appnet" in found["container"]["text"]
    for name in ("guard", "container"):
        assert found[name]["remedy"] == f"{NAME} set BRIDGES='appnet'"


def test_the_bridge_in_daemon_json_is_allowed(host: Host) -> None:
    host.put("/etc/docker/daemon.json", '{"bridge": "appnet"}\n')
    host.run([NAME, "apply"])
    host.run(ASK)
    found = lines(host)
    assert {found[name]["state"] for name in ("guard", "container")} == {"ok"}


@pytest.mark.parametrize("name", FIREWALLS)
def test_a_firewall_that_drops_containers_is_named_and_its_remedy_helps(host: Host, name: str) -> None:
    setup, undo, remedy = FIREWALLS[name]
    try:
        host.run(f"set -e\n{setup}")
        host.wait_until(f"! {ASK}", 10, what="the firewall drops")
        found = lines(host)
        assert found["container"]["state"] == "broken"
        assert "packets are dropped by chain " in found["container"]["text"]
        assert found["container"]["remedy"].startswith(remedy)

        host.run(found["container"]["remedy"].partition("; ")[0])

        host.run(ASK)
        found = lines(host)
        assert {found[link]["state"] for link in ("container", "docker", "guard")} == {"ok"}
    finally:
        host.run(undo, check=False)


def test_rules_that_reject_the_hosts_own_packets_are_named_and_the_remedy_helps(host: Host) -> None:
    try:
        host.run(f"set -e\n{INSTANCE_SERVICES}")
        found = lines(host)
        assert found["address"]["state"] == "broken"
        assert "chain InstanceServices of iptables (-d 169.254.0.0/16 -p udp -j REJECT" in found["address"]["text"]
        assert found["dnsmasq"]["remedy"] == 'fix "address" first'

        host.run(found["address"]["remedy"].partition("; ")[0])

        found = lines(host)
        assert {found[link]["state"] for link in ("address", "dnsmasq", "container")} == {"ok"}
    finally:
        host.run("iptables -F; iptables -X", check=False)


@pytest.mark.parametrize(
    "reload",
    [
        "nft flush ruleset",
        "printf '*filter\\nCOMMIT\\n' | iptables-restore",
        "systemctl start firewalld && firewall-cmd --complete-reload",
        "systemctl restart nftables",
        "ufw --force enable && ufw reload && ufw --force disable",
    ],
)
def test_a_firewall_that_is_reloaded_leaves_the_guard_in_place(host: Host, reload: str) -> None:
    try:
        host.run(reload)
        host.wait_until("/usr/lib/consul-docker-host/guard check", 3, what="the guard is in place")
        host.wait_until(lambda: lines(host)["guard"]["state"] == "ok", 5)
    finally:
        host.run("systemctl stop firewalld nftables; iptables -F", check=False)
