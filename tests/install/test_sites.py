"""Scenario: a name that a host without the package resolves is resolved with it, on the host and in a container.

Two hosts get the same name servers in the same way. The servers and the container are network namespaces of each host.
"""

from __future__ import annotations

import contextlib
import json
import re
from collections import Counter
from pathlib import Path
from typing import NamedTuple

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import reboot
from tests.install.fallback_kit import assert_check_passes
from tests.install.test_continuity import CONSUL, IN_CONTAINER
from tests.install.test_existing_names import INSTALL, RESOLVED_PACKAGE, with_downloads
from tests.support.containers.namespace import CONTAINER
from tests.support.packages import ADDRESS, DIG, NAME, SERVER_SETTINGS, wait_for_consul
from tests.support.programs import site_servers
from tests.support.programs.site_servers import BROKEN, INTERNAL, INTERNAL_ADDRESS, OUTSIDE, OUTSIDE_ADDRESS

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.long_also_on("debian-12"),
]

ADDRESSES = {name: each.address for name, each in site_servers.SERVERS.items()} | {"stopped": site_servers.STOPPED}
NAMES = 30
IMPATIENT = "options timeout:1 attempts:1\n"
TABLE = "nft list table inet consul_docker_host_failover"
SITE = f"""set -e
unshare --mount sh -c 'mount -o remount,bind,rw /proc/sys; sysctl -qw net.ipv4.ip_forward=1'
ip netns add site
ip link add site0 type veth peer name eth0 netns site
ip address add 10.53.0.1/24 dev site0
ip link set site0 up
ip route add 203.0.113.0/24 dev site0
ip -n site link set eth0 up
for address in {" ".join(ADDRESSES.values())}; do ip -n site address add $address/24 dev eth0; done
ip -n site route add default via 10.53.0.1
systemd-run --quiet --unit=site --property=NetworkNamespacePath=/run/netns/site python3 /var/tmp/site_servers.py
{CONTAINER}"""
LOOK_UP = """
import socket, sys
from concurrent.futures import ThreadPoolExecutor

def resolve(name):
    try:
        return socket.getaddrinfo(name, None)[0][4][0]
    except OSError:
        return "none"

print(*ThreadPoolExecutor(len(sys.argv)).map(resolve, sys.argv[1:]))
"""


class Site(NamedTuple):
    """The servers in their order, the options of resolv.conf, and whether a server answers outside names."""

    servers: str
    options: str = ""
    has_outside: bool = True

    @property
    def addresses(self):
        """The addresses of the servers."""
        return [ADDRESSES[name] for name in self.servers.split()]

    @property
    def lines(self):
        """Their lines in resolv.conf."""
        return "".join(f"nameserver {address}\n" for address in self.addresses)


SITES = [
    Site("knows denies"),
    Site("slow denies"),
    Site("public denies"),
    Site("twin knows"),
    Site("refuses knows"),
    Site("fails knows denies"),
    Site("authoritative denies"),
    Site("cut-off denies"),
    Site("silent knows denies"),
    Site("silent knows", IMPATIENT),
    Site("stopped knows", IMPATIENT),
    Site("silent silent-too knows"),
    Site("authoritative silent", IMPATIENT, has_outside=False),
]
# What each way needs once. The programs of the other ways are not installed.
WAYS = {
    "resolv.conf": ":",
    "UPSTREAMS": ":",
    "resolved": f"{INSTALL} {RESOLVED_PACKAGE}; ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf",
    "resolvconf": f"{INSTALL} resolvconf; resolvconf -d original.resolvconf; resolvconf -u",
}


def give_servers(host, way, site, *, has_package):
    """Give the host and its container the servers, as an administrator or a lease does, and then Docker."""
    rest = f"search {INTERNAL}\n{site.options}"
    host.put("/etc/netns/app/resolv.conf", (f"nameserver {ADDRESS}\n" if has_package else site.lines) + rest)
    # The package pauses if it seems to fight with another program for resolv.conf.
    host.run(f"rm -f /run/{NAME}/fixed")
    if way == "resolved":
        settings = f"[Resolve]\nDNS={' '.join(site.addresses)}\nDomains={INTERNAL}\n"
        host.run("mkdir -p /etc/systemd/resolved.conf.d")
        host.put("/etc/systemd/resolved.conf.d/site.conf", settings)
        host.run("systemctl reset-failed; systemctl restart systemd-resolved")
    elif way == "resolvconf":
        host.put("/var/tmp/lease", site.lines + rest)
        host.run("resolvconf -a eth0.dhclient </var/tmp/lease")
    elif way == "UPSTREAMS" and has_package:
        host.run(["sh", "-c", 'printf %s "$1" >/etc/resolv.conf', "-", rest])
        host.run([NAME, "set", f"UPSTREAMS={' '.join(site.addresses)}"])
    else:
        host.run(["sh", "-c", 'printf %s "$1" >/etc/resolv.conf', "-", site.lines + rest])


def wait_for_servers(host, site):
    """Wait until dnsmasq has these servers alone, and the package has finished following them."""
    listed = f"{DIG} chaos txt servers.bind @{ADDRESS} | grep -oE '[0-9.]+#53' | sort | xargs"
    wanted = " ".join(sorted(f"{address}#53" for address in site.addresses))
    states = f"systemctl is-active {NAME}-resolver dnsmasq | xargs"
    host.wait_until(f'[ "$({listed}) $({states})" = "{wanted} inactive active" ]', 30)


def count_answers(host, label):
    """Return how often the host and its container get which address, for new names of the company and outside it."""
    found = {}
    for place, prefix in (("host", ""), ("container", IN_CONTAINER)):
        names = [f"{label}-{place}-{number}{end}" for number in range(NAMES) for end in ("", f".{OUTSIDE}.")]
        words = [*prefix.split(), "python3", "-c", LOOK_UP, *names]
        found[place] = Counter(host.run(words, seconds=120).stdout.split())
    return found


def check_upstreams(host):
    report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
    return [item for item in report["links"] if item["name"] == "upstreams"]


@pytest.fixture(scope="module")
def image(engine, ready):
    return with_downloads(engine, ready, "sites", (RESOLVED_PACKAGE, "resolvconf"))


@contextlib.contextmanager
def site_host(lab, image, name, way, site):
    with lab.host(image, name=name, resolv_conf=site.lines) as host:
        host.put("/var/tmp/site_servers.py", Path(site_servers.__file__).read_bytes())
        host.run(f"systemctl disable --now dnsmasq; {WAYS[way]}", seconds=120)
        host.run(SITE)
        give_servers(host, way, site, has_package=False)
        yield host


@pytest.fixture(scope="module", params=WAYS)
def hosts(request, lab, image, installer):
    """Give the way, a host without the package, and one with it, which had a single server at its installation."""
    way, first = request.param, Site("knows")
    with site_host(lab, image, "control", way, first) as control, site_host(lab, image, "own", way, first) as own:
        installer.install(own)
        yield way, control, own


@pytest.mark.parametrize("site", SITES, ids=lambda site: site.servers.replace(" ", "_"))
def test_the_names_of_a_host_without_the_package_are_resolved(hosts, site):
    way, control, own = hosts
    label = site.servers.replace(" ", "-")
    give_servers(own, way, site, has_package=True)
    give_servers(control, way, site, has_package=False)
    wait_for_servers(own, site)
    before = count_answers(control, label)
    assert before["container"][INTERNAL_ADDRESS] == NAMES, "the site works without the package"
    assert before["container"][OUTSIDE_ADDRESS] == NAMES * site.has_outside
    if site.options:
        # A server counts as down only after it has been silent for 3 s.
        own.run(f"dig +time=5 +tries=1 first.{INTERNAL} @{ADDRESS}")
    after = count_answers(own, label)
    for place in before:
        for address in (INTERNAL_ADDRESS, OUTSIDE_ADDRESS):
            assert after[place][address] >= before[place][address], f"{place}: {before} became {after}"


@pytest.fixture(scope="module")
def host(lab, image, installer):
    """Give a cluster of one that had two servers at its installation."""
    with site_host(lab, image, "ordered", "resolv.conf", Site("knows denies")) as host:
        host.put(f"/etc/default/{NAME}", SERVER_SETTINGS)
        installer.install(host)
        wait_for_consul(host)
        yield host


def use(host: Host, servers: str, options: str = "") -> None:
    site = Site(servers, options)
    give_servers(host, "resolv.conf", site, has_package=True)
    wait_for_servers(host, site)


def test_check_passes_and_does_not_blame_our_rules_for_a_frozen_dnsmasq(host):
    use(host, "knows denies")
    assert_check_passes(host)
    host.run("systemctl kill --signal=STOP dnsmasq")
    try:
        output = host.run([NAME, "check"], check=False).stdout
    finally:
        host.run("systemctl kill --signal=CONT dnsmasq")
    assert re.search("^broken +dnsmasq", output, re.MULTILINE), output
    assert "failover" not in output


def test_a_restart_of_consul_costs_no_query(host):
    use(host, "knows denies")
    script = f"""systemctl --no-block restart consul
for number in $(seq 40); do
    {IN_CONTAINER}dig -b 0.0.0.0#$((20000 + number)) +short +time=15 +tries=1 {CONSUL} @{ADDRESS} &
    sleep 0.1
done
wait"""
    assert host.output(script).split() == [host.address()] * 40


def test_the_first_server_is_used_again_as_soon_as_it_answers(host):
    use(host, "knows denies")
    first, ask = ADDRESSES["knows"], f"dig +time=8 +tries=1 db.{INTERNAL} @{ADDRESS}"
    rules = f"table ip outage {{ chain input {{ type filter hook input priority 0; ip daddr {first} drop; }}; }}"
    host.run(["ip", "netns", "exec", "site", "nft", rules])
    try:
        assert "status: NXDOMAIN" in host.output(ask)
    finally:
        host.run("ip netns exec site nft delete table ip outage")
    assert INTERNAL_ADDRESS in host.output(ask)


def test_check_names_a_silent_first_server(host):
    use(host, "silent knows")
    (item,) = check_upstreams(host)
    assert item["state"] == "warn"
    assert f"no answer from {ADDRESSES['silent']}" in item["text"]


@pytest.mark.parametrize(
    ("servers", "options", "name", "text"),
    [
        ("authoritative fails", "", OUTSIDE, "outside names"),
        ("twin knows", f"search {BROKEN} {INTERNAL}\n", BROKEN, f"the search domain {BROKEN}"),
    ],
    ids=["closed-network", "search-domain"],
)
def test_check_names_errors_that_dnsmasq_does_not_pass_on_and_its_remedy_helps(host, servers, options, name, text):
    use(host, servers, options)
    ask = f"dig +time=2 +tries=1 a.{name} @{ADDRESS}"
    assert "status:" not in host.run(ask, check=False).stdout, "the limit that the manual describes"
    (item,) = check_upstreams(host)
    assert item["state"] == "warn"
    assert text in item["text"]
    try:
        host.run(item["remedy"].rpartition(": ")[2])
        assert "status: SERVFAIL" in host.output(ask)
        assert [item["state"] for item in check_upstreams(host)] == ["ok"]
    finally:
        host.run(f"rm -f /etc/dnsmasq.d/all-servers.conf; {NAME} apply")


def test_check_names_a_server_of_dnsmasq_that_the_host_did_not_use(host):
    use(host, "knows")
    host.put("/etc/dnsmasq.d/site.conf", f"server={ADDRESSES['denies']}\n")
    try:
        host.run([NAME, "apply"])
        (item,) = check_upstreams(host)
    finally:
        host.run(f"rm /etc/dnsmasq.d/site.conf; {NAME} apply")
    assert item["state"] == "warn"
    assert f"server={ADDRESSES['denies']} in /etc/dnsmasq.d/site.conf:1" in item["text"]


def test_a_single_server_needs_no_rules_and_a_removal_leaves_none(lab, image, installer):
    with site_host(lab, image, "removed", "resolv.conf", Site("knows denies")) as host:
        installer.install(host)
        host.wait_until(TABLE, 20)
        use(host, "knows")
        host.wait_until(f"! {TABLE}", 20)
        use(host, "knows denies")
        host.wait_until(TABLE, 20)
        reboot(host)
        host.wait_until(TABLE, 20)
        installer.purge(host)
        assert "consul_docker_host" not in host.output("nft list tables")
