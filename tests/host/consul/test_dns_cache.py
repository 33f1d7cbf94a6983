"""The cache of a client agent: it follows the catalogue and the ACLs, and `check` understands it without servers."""

import json
import socket
import uuid

import dns.message
import dns.rcode
import pytest

from tests.host.dns_cluster import OURS, PORT_53, make_cluster, running_cluster, wait_until

pytestmark = pytest.mark.long

MANAGEMENT, TOKEN = str(uuid.uuid4()), str(uuid.uuid4())
ACL = {"enabled": True, "default_policy": "deny"}
READ = (
    'node_prefix "" { policy = "read" }\nquery_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }\n'
)
WEB = "web.service.consul"


def assert_nameless(cluster, remedy):
    found = cluster.warnings("dns", "dnsmasq")
    assert len(found) == 2, found
    assert all("but does not know consul.service.consul" in text and remedy in text for text in found), found


def test_an_agent_gets_servers_then_a_token_then_other_policies(tmp_path):
    with make_cluster(tmp_path) as cluster:
        cluster.host.write("etc/consul.d/acl.json", json.dumps({"acl": ACL | {"tokens": {"default": TOKEN}}}))
        cluster.start_dnsmasq()
        cluster.start_client()
        wait_until(lambda: cluster.addresses(PORT_53, "0a000001.addr.consul", seconds=0.2), "the agent")
        assert_nameless(cluster, 'fix "joined" first')

        cluster.start_server(acl=ACL | {"tokens": {"initial_management": MANAGEMENT}})
        wait_until(lambda: cluster.api("status/leader", method="GET", at=OURS), "the join", 60)
        assert_nameless(cluster, "give the token of acl.tokens.default")

        policy = cluster.api("acl/policy", {"Name": "dns", "Rules": READ}, token=MANAGEMENT)
        cluster.api("acl/token", {"SecretID": TOKEN, "Policies": [{"Name": "dns"}]}, token=MANAGEMENT)
        cluster.register("web", "10.1.0.1", token=MANAGEMENT)
        wait_until(lambda: cluster.addresses(PORT_53, WEB), "the token")
        for rules, expected in ((READ + 'service "web" { policy = "deny" }', []), (READ, ["10.1.0.1"])):
            # Twice, as docs/operate/dns.md says. A server resets the cache's streams before it commits the change
            # (Commit in agent/consul/state/memdb.go), and a stream that is back at once keeps the former rules.
            for _ in range(2):
                cluster.api(f"acl/policy/{policy['ID']}", {"Name": "dns", "Rules": rules}, token=MANAGEMENT)
            seconds = wait_until(lambda expected=expected: cluster.addresses(PORT_53, WEB) == expected, "the policy")
            print(f"a changed policy took {seconds:.2f} s")
        assert cluster.warnings("dns", "dnsmasq") == []


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cache")) as made:
        yield made


@pytest.mark.parametrize("name", ["gone.service.consul", "gone.node.consul", "gone.query.consul"])
def test_what_leaves_the_catalogue_leaves_the_cache(cluster, name):
    if "query" in name:
        cluster.api("query", {"Name": "gone", "Service": {"Service": "gone"}}, method="POST")
    for _ in range(2):
        cluster.register("gone", "10.1.0.2", node="gone")
        wait_until(lambda: cluster.addresses(PORT_53, name), name, 5)
        cluster.api("catalog/deregister", {"Node": "gone"})
        wait_until(lambda: cluster.ask(PORT_53, name).rcode() == dns.rcode.NXDOMAIN, f"no {name}", 5)


def test_concurrent_queries_lose_no_instance(cluster):
    cluster.register("forty", *(f"10.4.0.{number}" for number in range(1, 41)))
    query = dns.message.make_query("forty.service.consul", "A").to_wire()
    with cluster.inside(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as link:
        link.settimeout(30)
        link.connect((OURS, 8600))
        for _ in range(100):
            for _ in range(30):
                link.send(query)
            for _ in range(30):
                link.recv(512)
    assert len(cluster.addresses(PORT_53, "forty.service.consul", is_tcp=True)) == 40


def test_known_names_outlast_the_servers_and_follow_them_again(cluster):
    cluster.register("web", "10.1.0.1")
    wait_until(lambda: cluster.addresses(PORT_53, WEB), WEB)
    cluster.stop("server")
    try:
        assert cluster.addresses(PORT_53, WEB) == ["10.1.0.1"]
    finally:
        cluster.start_server()
    wait_until(lambda: cluster.api("catalog/deregister", {"Node": "external", "ServiceID": "web-0"}), "the server", 60)
    wait_until(lambda: not cluster.addresses(PORT_53, WEB), "the change", 60)
