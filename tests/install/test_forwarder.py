"""Scenario: a host with several name servers resolves through every failure of its forwarder, and `check` says so."""

import json
import re

import pytest

from consul_docker_host.testbed.lab import reboot
from tests.install.sites_kit import IS_SETTLED, SITE, WAYS, site_host, site_image
from tests.support.packages import ADDRESS, NAME
from tests.support.programs.site_servers import INTERNAL
from tests.support.sites import Way

pytestmark = [
    pytest.mark.long,
    pytest.mark.needs("musl-tools"),
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.long_also_on("debian-12"),
    pytest.mark.timeout(900),
]

UNIT = f"{NAME}-forwarder"
CONSUL = "consul.service.consul"
TABLE = "nft list table inet consul_docker_host_names"
FIRST = "10.7.7.1"


@pytest.fixture(scope="module")
def site(lab, distribution, installer):
    with site_host(lab, site_image(lab, distribution, installer), "own", "resolv.conf", installer) as made:
        yield made


@pytest.fixture
def host(site):
    site.use("answers denies")
    return site.host


def ask(label):
    """Return the command that asks dnsmasq alone, and only once."""
    return f"dig +short +time=10 +tries=1 {label}.{INTERNAL} @{ADDRESS}"


def check_upstreams(host):
    report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
    return [item for item in report["links"] if item["name"] == "upstreams"]


def test_check_names_the_servers_and_does_not_blame_our_rules_for_a_frozen_dnsmasq(site):
    host, servers = site.host, site.use("answers denies").stages[0].addresses
    assert [(item["state"], item["text"]) for item in check_upstreams(host)] == [
        ("ok", f"outside names are answered by {' '.join(servers)}")
    ]
    host.run("systemctl kill --signal=STOP dnsmasq")
    try:
        output = host.run([NAME, "check"], check=False).stdout
    finally:
        host.run("systemctl kill --signal=CONT dnsmasq")
    assert re.search("^broken +dnsmasq", output, re.MULTILINE), output
    assert "consul_docker_host_names" not in output


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("systemctl --no-block restart consul", CONSUL),
        (f"systemctl kill --signal=KILL {UNIT}", f"killed-$number.{INTERNAL}"),
        (f"systemctl --no-block restart {UNIT}", f"restarted-$number.{INTERNAL}"),
        (f"systemctl --no-block stop {UNIT}", f"stopped-$number.{INTERNAL}"),
    ],
    ids=["consul", "killed", "restarted", "stopped"],
)
def test_a_restart_costs_no_query(host, command, name):
    assert host.output(ask("before")) == FIRST
    script = f"""for number in $(seq 30); do
    [ $number != 3 ] || {command}
    dig -b 0.0.0.0#$((20000 + number)) +short +time=15 +tries=1 {name} @{ADDRESS} &
    sleep 0.1
done
wait"""
    assert host.output(script).split() == [host.address() if name == CONSUL else FIRST] * 30


@pytest.mark.parametrize(
    ("fault", "fix"),
    [
        (f"systemctl stop {UNIT}.socket", ":"),
        (f"systemctl mask --now {UNIT}", f"systemctl unmask {UNIT}"),
        (f"systemctl mask --now {UNIT}.socket; systemctl restart dnsmasq", f"systemctl unmask {UNIT}.socket"),
        (
            f"mv /usr/lib/{NAME}/host_program/dns/failover.py /; systemctl kill {UNIT}",
            f"mv /failover.py /usr/lib/{NAME}/host_program/dns",
        ),
    ],
    ids=["stopped", "masked", "masked-socket", "broken"],
)
def test_names_resolve_while_the_forwarder_cannot_run(site, fault, fix):
    host = site.host
    site.use("answers refuses")
    assert host.output(ask("before")) == FIRST
    try:
        host.run(fault)
        # dnsmasq does not send the query that finds the fault to another server.
        host.run(f"{ask('first')} +time=1", check=False)
        host.wait_until(f"grep -q 10.53 /run/{NAME}/bypass.conf", 10)
        assert host.output(ask("meanwhile")) == FIRST
        (item,) = check_upstreams(host)
    finally:
        host.run(fix)
    assert (item["state"], f"{UNIT} does not run" in item["text"]) == ("warn", True)
    host.run(item["remedy"].rpartition(": ")[2], seconds=60)
    site.use("answers denies")
    assert host.output(ask("afterwards")) == FIRST
    assert ([item["state"] for item in check_upstreams(host)], host.failed_units()) == (["ok"], "")


def test_a_server_with_cookies_does_not_make_c_ares_drop_consuls_answers(site):
    """Once a server has sent a cookie, c-ares takes its answers without one for forged."""
    trial, way = site.use("answers answers"), Way("bridge", "c-ares")
    assert site.resolve({way: f"{trial.name(way)},{CONSUL}."})[way][0] == site.host.address()


def test_check_names_a_silent_first_server(site):
    silent, _ = site.use("silent answers").stages[0].addresses
    (item,) = check_upstreams(site.host)
    assert (item["state"], f"no answer from {silent}," in item["text"]) == ("warn", True)


def test_check_names_a_server_of_dnsmasq_that_competes_with_the_first_one(site):
    host, (_, second) = site.host, site.use("answers denies").stages[0].addresses
    host.put("/etc/dnsmasq.d/site.conf", f"server={second}\n")
    try:
        host.run([NAME, "apply"])
        (item,) = check_upstreams(host)
    finally:
        host.run(f"rm /etc/dnsmasq.d/site.conf; {NAME} apply")
    assert (item["state"], f"server={second} in /etc/dnsmasq.d/site.conf:1" in item["text"]) == ("warn", True)
    assert host.output(ask("afterwards")) == FIRST


def test_containers_use_the_other_servers_while_dnsmasq_is_stopped(site):
    site.use("answers answers")
    site.host.run("systemctl stop dnsmasq")
    try:
        found = site.resolve(dict.fromkeys(WAYS, f"db.{INTERNAL}."))
    finally:
        site.host.run("systemctl start dnsmasq")
    assert {way: result for way, (result, _) in found.items() if not result.startswith("10.7.7.")} == {}


def test_the_rules_come_back_after_they_were_flushed(host):
    host.run("nft delete table inet consul_docker_host_names; nft delete table ip consul_docker_host")
    host.wait_until(TABLE, 20)


def test_a_single_server_needs_no_forwarder(site):
    site.use("answers denies")
    assert site.host.output(ask("two")) == FIRST
    site.use("answers")
    assert site.host.output(ask("one")) == FIRST
    site.host.wait_until(f'[ "$(systemctl is-active {UNIT})" = inactive ]', 20)


def test_a_boot_keeps_the_order_and_a_removal_leaves_nothing(site, installer):
    host, trial = site.host, site.use("answers denies")
    # A boot of a test host writes its first resolv.conf again.
    host.run([NAME, "set", f"UPSTREAMS={' '.join(trial.stages[0].addresses)}"])
    reboot(host)
    host.run(SITE)
    site.start_servers(trial)
    host.wait_until(IS_SETTLED, 30)
    host.run(TABLE)
    assert host.output(ask("booted")) == FIRST
    installer.purge(host)
    assert "consul_docker_host" not in host.output("nft list tables")
    assert (host.output("ss -Hlnut sport = :153"), host.failed_units()) == ("", "")
