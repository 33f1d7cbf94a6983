"""Port 53 answers every kind of query as a Consul without the package does, whatever was asked before."""

import subprocess

import dns.flags
import dns.rcode
import pytest

from consul_docker_host.testbed.speed import scaled
from tests.host.dns_cluster import (
    CONTROL,
    OURS,
    OUTSIDE,
    PORT_53,
    REMOTE,
    SERVER,
    running_cluster,
    wait_until,
)
from tests.host.judge import consul_program
from tests.support.machines.musl import musl_program

pytestmark = pytest.mark.long

BUILDS = {"default": "", "reverse zones": '[dns]\nreverse_zones = ["10.0.0.0/8"]\n'}
KINDS = ("A", "AAAA", "SRV", "TXT", "ANY")
NAMES = (
    *("server.node", "server.node.dc1", "external.node", "named.node", "missing.node", "remote.node.dc2"),
    *("one.service", "ten.service", "forty.service", "many.service", "six.service", "missing.service"),
    *("MixedCase.service", "mixedcase.service", "blue.ten.service", "BLUE.ten.service", "red.ten.service"),
    *("_forty._tcp.service", "_ten._blue.service", "_ten._tcp", "failing.service", "warning.service"),
    *("ten.service.dc1", "ten.service.dc1.dc", "far.service.dc2", "far.service"),
    *("tens.query", "_tens._tcp.query", "failover.query", "missing.query"),
    *("one.connect", "one.virtual", "missing.virtual", "one.ingress"),
    *("0a010001.addr.dc1", "20010db8000000000000000000000001.addr.dc1"),
    *("db.service", "alias.service", "dangling.service", "nonsense"),
)
QUERIES = [(f"{name}.consul", KINDS) for name in NAMES] + [("consul", ("SOA", "NS")), ("one.service.consul", ("SOA",))]
# A node, a service, and an address that Consul does not know.
REVERSE = ("1.0.0.10.in-addr.arpa", "1.0.3.10.in-addr.arpa", "9.9.9.10.in-addr.arpa")
# From the shortest answer to the longest and back, so that each follows a shorter and a longer one.
WAYS = [{"size": size} for size in (0, 512, 1232, 4096, 8192, 65535)] + [{"is_tcp": True}, {"size": 1232}, {"size": 0}]


def numbered(network, count):
    return [f"10.{network}.0.{number}" for number in range(1, count + 1)]


@pytest.fixture(scope="module", params=BUILDS)
def cluster(request, tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("answers"), BUILDS[request.param]) as made:
        remote = {"server": True, "bootstrap": True, "performance": {"raft_multiplier": 1}}
        made.start_stock("remote", REMOTE, datacenter="dc2", retry_join_wan=[SERVER], **remote)
        made.register("one", "10.3.0.1")
        made.register("ten", *numbered(1, 10), Tags=["blue"])
        made.register("forty", *numbered(4, 40))
        made.register("many", *numbered(5, 200))
        made.register("six", "2001:db8::1")
        made.register("MixedCase", "10.6.0.1")
        made.register("db", OUTSIDE)
        made.register("alias", "one.service.consul")
        made.register("dangling", "missing.example")
        made.register("proxy", "10.7.0.1", Kind="connect-proxy", Proxy={"DestinationServiceName": "one"})
        made.api("catalog/register", {"Node": "named", "Address": OUTSIDE, "NodeMeta": {"rack": "7"}})
        for name, status in (("failing", "critical"), ("warning", "warning")):
            made.register(name, "10.8.0.1")
            check = {"CheckID": name, "Name": name, "Status": status, "ServiceID": f"{name}-0"}
            made.api("catalog/register", {"Node": "external", "Address": "10.2.0.1", "Check": check})
        made.api("query", {"Name": "tens", "Service": {"Service": "ten"}}, method="POST")
        failover = {"Service": "far", "Failover": {"Datacenters": ["dc2"]}}
        made.api("query", {"Name": "failover", "Service": failover}, method="POST")
        wait_until(lambda: made.api("status/leader", method="GET", at=REMOTE), "the second datacenter", 60)
        made.api("agent/service/register", {"Name": "far", "Port": 80}, at=REMOTE)
        for name in ("far.service.dc2.consul", "remote.node.dc2.consul", "one.virtual.consul"):
            wait_until(lambda name=name: made.addresses(CONTROL, name), name, 60)
        yield made


def records(section):
    """Return the records as text, without the serial number of SOA, which is the time."""
    return sorted(
        (each.name.to_text().lower(), each.ttl, each.rdtype, "" if each.rdtype == 6 else each[0].to_text())
        for each in section
    )


def differences(cluster, name, kind):
    """Yield each way of asking by which port 53 gives less than the control, or something else."""
    whole = cluster.ask(CONTROL, name, kind, is_tcp=True)
    for way in WAYS:
        expected, found = (cluster.ask(place, name, kind, **way) for place in (CONTROL, PORT_53))
        # dnsmasq 2.91 and later ask Consul for all records, and refer to TCP if these do not fit.
        if found.flags & dns.flags.TC and len(expected.answer) < len(whole.answer):
            found = cluster.ask(PORT_53, name, kind, is_tcp=True)
        is_same = (
            found.rcode() == expected.rcode()
            and len(found.answer) >= len(expected.answer)
            # Consul chooses at random which records it leaves out.
            and all(
                set(records(getattr(found, part))) <= set(records(getattr(whole, part)))
                and len(getattr(found, part)) >= len(getattr(expected, part))
                for part in ("answer", "authority", "additional")
            )
        )
        if not is_same:
            yield f"{name} {kind} {way}:\n{found}\ninstead of\n{expected}"


def test_every_kind_of_query_has_the_answer_of_plain_consul(cluster):
    found = [text for name, kinds in QUERIES for kind in kinds for text in differences(cluster, name, kind)]
    assert not found, "\n".join([text.partition("\n")[0] for text in found] + found[:1])


def test_a_reverse_look_up_is_answered_by_whoever_has_the_zone(cluster):
    if "arpa" in cluster.host.read("etc/dnsmasq.d/consul.conf"):
        assert [text for name in REVERSE for text in differences(cluster, name, "PTR")] == []
        expected = [["server.node.dc1.consul."], ["one.service.dc1.consul."], []]
    else:
        expected = [[f"{OUTSIDE}."], [], []]
    answers = [cluster.ask(PORT_53, name, "PTR") for name in REVERSE]
    assert [[each[0].to_text() for each in answer.answer] for answer in answers] == expected
    assert answers[-1].rcode() == dns.rcode.NXDOMAIN


def test_a_short_answer_for_one_client_shortens_nobody_elses(cluster):
    cluster.ask(PORT_53, "_forty._tcp.service.consul", "SRV")
    # As HAProxy asks with accepted_payload_size 8192; it does not fall back to TCP.
    answer = cluster.ask(PORT_53, "_forty._tcp.service.consul", "SRV", size=8192)
    assert sorted(each[0].port for each in answer.answer) == list(range(8000, 8040))
    cluster.ask(PORT_53, "ten.service.consul")
    assert sorted(cluster.addresses(PORT_53, "ten.service.consul", is_tcp=True)) == sorted(numbered(1, 10))


@pytest.mark.parametrize("name", ["ten.service.consul", "tens.query.consul"])
def test_each_instance_comes_first_in_some_answers(cluster, name):
    first = set()
    wait_until(lambda: first.add(cluster.addresses(PORT_53, name)[0]) or len(first) == 10, "all instances", 20)


@pytest.mark.needs("musl-tools")
def test_a_service_at_a_host_name_resolves_for_glibc_musl_and_go(cluster):
    (cluster.directory / "resolv.conf").write_text(f"nameserver {OURS}\n")

    def run(*argv):
        mount = f'mount --bind {cluster.directory}/resolv.conf /etc/resolv.conf && exec "$@"'
        command = [*cluster.enter, "unshare", "--mount", "env", "GODEBUG=netdns=go", "sh", "-c", mount, "sh", *argv]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=scaled(30)).stdout

    # The host name has the server's address, so Consul's own program shows what Go finds.
    for name in ("db.service.consul", "named.node.consul"):
        assert run("getent", "--service=dns", "ahosts", name).split()[0] == SERVER
        assert run(musl_program(), name).split() == [name, SERVER]
        assert run(consul_program(), "catalog", "datacenters", f"-http-addr={name}:8500").split() == ["dc1", "dc2"]


def test_check_finds_nothing_wrong(cluster):
    assert cluster.warnings("dns", "dnsmasq") == []
