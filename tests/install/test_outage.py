"""Scenario: clients lose their servers, and their DNS is right within 30 s of a leader without a command.

Two clusters have each outage at the same time: one of `init`, and one set up by hand with a name in RETRY_JOIN.
"""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.speed import is_within
from tests.install.runbook_kit import API, DIE, Hosts, run
from tests.support.members import SECONDS, form, fresh_hosts
from tests.support.packages import ADDRESS, NAME
from tests.support.programs.cloud import CERTIFICATE, put_into_cloud

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13")]

GOAL = 30
SERVERS = "servers.example.test"
UPKEEP = f"{NAME}-upkeep.service"
NOTED, BYPASS = f"/run/{NAME}/consul-outage", f"/run/{NAME}/consul.d/transient-cache.json"
QUERY = f"dig +short +time=1 +tries=1 @{ADDRESS}"
CUT = "nft 'table inet cut {{ chain in {{ type filter hook input priority -10; ip saddr {} drop; }}; }}'"
MEND = "nft delete table inet cut"
CONSUME = "while :; do getent ahostsv4 {}.service.consul >&2 && echo ok || echo lost; sleep 0.2; done >/root/answers"


@dataclass(frozen=True)
class Pair:
    """A cluster."""

    server: Host
    client: Host


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "server", "member", "own-server", "by-hand") as made:
        server, member, own_server, by_hand = made
        # The tests register services without a token.
        for host in (server, member):
            run(host, "set CONSUL_ACCESS=open")
        form([server], [member])
        run(own_server, "set ROLE=server BOOTSTRAP_EXPECT=1 OPEN_GOSSIP=yes")
        point_name(by_hand, own_server)
        run(by_hand, f"set RETRY_JOIN={SERVERS} OPEN_GOSSIP=yes")
        yield Hosts(made)


@pytest.fixture
def pairs(hosts):
    server, member, own_server, by_hand = hosts
    both = [Pair(server, member), Pair(own_server, by_hand)]
    for pair in both:
        pair.client.wait_until(f"{QUERY} consul.service.consul | grep -qx {pair.server.address()}", 60)
        pair.client.wait_until(f"[ ! -e {NOTED} ]", 30)
    return both


def at_once(function, items):
    with ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))


def point_name(client, server):
    client.put("/etc/dnsmasq.d/servers.conf", f"host-record={SERVERS},{server.address()}\n")
    client.run("systemctl restart dnsmasq")


def register(host, name):
    host.run(["curl", "-sf", "-X", "PUT", "-d", json.dumps({"Name": name}), f"{API}/agent/service/register"])


def deregister(host, name):
    host.run(f"curl -sf -X PUT {API}/agent/service/deregister/{name}")


def resolves(name):
    return f"{QUERY} {name}.service.consul | grep -q '^[0-9]'"


def is_gone(name):
    return f"dig +time=1 +tries=1 @{ADDRESS} {name}.service.consul | grep -q NXDOMAIN"


def invocation(host):
    return host.output("systemctl show --value --property=InvocationID consul")


def start_server(server):
    server.run("systemctl start consul", seconds=SECONDS)
    server.wait_until(f"curl -sf {API}/status/leader | grep -q :", 60)


def assert_in_time(client, condition, what):
    took = client.wait_until(condition, GOAL)
    print(f"{client.name}, {what}: right after {took:.0f} s")
    assert is_within(took, GOAL)


def change_names(pair, tag, disturb, seconds):
    """Begin an outage in which services come and go, and return the condition under which the client is right."""
    register(pair.server, f"kept-{tag}")
    register(pair.server, f"removed-{tag}")
    register(pair.client, f"died-{tag}")
    pair.client.wait_until(" && ".join(resolves(f"{name}-{tag}") for name in ("kept", "removed", "died")), 30)
    before, end = invocation(pair.client), time.monotonic() + seconds
    disturb()
    register(pair.client, f"started-{tag}")
    deregister(pair.client, f"died-{tag}")
    pair.client.wait_until(f"[ -e {NOTED} ] && [ ! -e {BYPASS} ]", 30)
    pair.client.run(f"{QUERY} new-{tag}.service.consul; {QUERY} started-{tag}.service.consul", check=False)
    time.sleep(max(end - time.monotonic(), 0))
    assert invocation(pair.client) == before, "restarted without a leader"
    return " && ".join(
        (
            *(resolves(f"{name}-{tag}") for name in ("new", "started")),
            *(is_gone(f"{name}-{tag}") for name in ("removed", "died")),
        )
    )


def end_bypass(client):
    """Let the five minutes of an earlier outage be over."""
    client.run(f"touch --no-create --date=-6min {BYPASS}")
    client.wait_until(f"[ ! -e {BYPASS} ] && systemctl is-active {UPKEEP} | grep -qx inactive", 20)


@pytest.mark.parametrize("seconds", [30, 180])
def test_a_client_is_not_restarted_for_servers_that_were_off(pairs, seconds):
    def outage(pair):
        end_bypass(pair.client)
        tag, before = f"off{seconds}", invocation(pair.client)
        is_right = change_names(pair, tag, lambda: pair.server.run(DIE), seconds)
        pair.client.run(resolves(f"kept-{tag}"))
        start_server(pair.server)
        register(pair.server, f"new-{tag}")
        deregister(pair.server, f"removed-{tag}")
        assert_in_time(pair.client, is_right, f"servers off for {seconds} s")
        pair.client.wait_until(f"[ -e {BYPASS} ]", 10)
        assert invocation(pair.client) == before
        assert json.loads(run(pair.client, "plan --json").stdout)["changes"] == []

    at_once(outage, pairs)


@pytest.mark.parametrize("seconds", [35, 20, 100, 180])
def test_a_client_resolves_again_after_a_network_outage(pairs, seconds):
    def outage(pair):
        end_bypass(pair.client)
        tag = f"cut{seconds}"

        def cut():
            pair.client.run(CUT.format(pair.server.address()))
            pair.server.run(CUT.format(pair.client.address()))
            register(pair.server, f"new-{tag}")
            deregister(pair.server, f"removed-{tag}")

        is_right = change_names(pair, tag, cut, seconds)
        pair.client.run(["systemd-run", "--unit=consumer", "sh", "-c", CONSUME.format(f"kept-{tag}")])
        before = invocation(pair.client)
        pair.server.run(MEND)
        pair.client.run(MEND)
        assert_in_time(pair.client, is_right, f"cut off for {seconds} s")
        answers = pair.client.output("systemctl stop consumer; cat /root/answers").split()
        print(f"{pair.client.name}: restarted: {invocation(pair.client) != before}; {len(answers)} look-ups")
        assert set(answers) == {"ok"}

    at_once(outage, pairs)


@pytest.mark.parametrize("seconds", [25, 240])
def test_a_member_that_starts_without_servers_gets_its_certificate(pairs, seconds):
    server, client = pairs[0].server, pairs[0].client
    server.run(DIE)
    client.run("systemctl restart consul", seconds=SECONDS)
    before = invocation(client)
    time.sleep(seconds)
    assert invocation(client) == before
    start_server(server)
    assert_in_time(client, resolves("consul"), f"started {seconds} s before its server")


# The last test of these hosts: one of the servers stays off.
def test_a_name_in_retry_join_is_resolved_again_but_not_with_a_broken_file(pairs, lab, settled, upstream):
    old, client = pairs[1].server, pairs[1].client
    before = invocation(client)
    old.run(DIE)
    # Root can read it, and Consul cannot.
    client.put("/etc/consul.d/unfinished.hcl", 'log_level = "warn"\n', mode=0o600)
    with lab.host(settled, name="new-server", resolv_conf=upstream.resolv_conf) as new:
        new.wait_until(f"curl -sf {API}/status/leader | grep -q :", 60)
        point_name(client, new)
        client.wait_until(f"journalctl -u {UPKEEP} | grep -q 'consul is not restarted.*unfinished.hcl'", 60)
        assert invocation(client) == before
        client.run("rm /etc/consul.d/unfinished.hcl")
        is_right = f"{QUERY} consul.service.consul | grep -qx {new.address()}"
        assert_in_time(client, is_right, "its server was replaced")
        assert invocation(client) != before
    assert_stays_stopped(client)


def assert_stays_stopped(client):
    """Stop Consul in the next outage."""
    client.wait_until(f"[ -e {NOTED} ]", 40)
    client.run(DIE)
    client.wait_until(f"systemctl is-active {UPKEEP} | grep -qx inactive", 30)
    last = f"systemctl show --value --property=InvocationID,ActiveState,StateChangeTimestampMonotonic consul {UPKEEP}"
    before = client.output(last)
    time.sleep(7)
    assert client.output(last) == before


def test_the_cloud_is_asked_again_for_servers_that_were_replaced(lab, settled, upstream):
    with (
        lab.host(settled, name="first", resolv_conf=upstream.resolv_conf) as old,
        lab.host(settled, name="second", resolv_conf=upstream.resolv_conf) as new,
        fresh_hosts(lab, settled, upstream, "in-cloud") as (client,),
    ):
        put_into_cloud(client, old.address())
        run(client, "set RETRY_JOIN='provider=aws tag_key=consul tag_value=server'")
        client.wait_until(f"{QUERY} consul.service.consul | grep -qx {old.address()}", 60)
        client.run(f"systemctl stop metadata; systemd-run python3 /root/metadata.py {new.address()} {CERTIFICATE}")
        old.run(DIE)
        took = client.wait_until(f"{QUERY} consul.service.consul | grep -qx {new.address()}", 90)
        print(f"right {took:.0f} s after the loss of its server")
