"""The real Consul still logs and answers the undocumented texts that the host program matches."""

import contextlib
import subprocess
import uuid

import dns.exception
import dns.query
import pytest

from host_program.cli import deploy
from host_program.cluster import acl, fetch, rotation, snapshot
from host_program.consul.api import Client
from host_program.consul.rendering import autojoin
from host_program.health.checks import consul
from host_program.health.probes import cache, join, node
from host_program.settings import load_host
from host_program.system import http
from tests.host.dns_cluster import CLIENT, REMOTE, SERVER, STOCK, make_cluster, wait_until
from tests.host.judge import consul_program
from tests.support.needs import need

pytestmark = pytest.mark.slow

ROOT, NODE_ID = str(uuid.uuid4()), str(uuid.uuid4())
KEY, OTHER_KEY = "A" * 43 + "=", "B" * 42 + "A="


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Give a server with ACLs, a gossip key and auto_encrypt."""
    folder = tmp_path_factory.mktemp("texts")
    with make_cluster(folder) as made:
        for words in ("ca create", "cert create -server"):
            subprocess.run([consul_program(), "tls", *words.split()], cwd=folder, check=True, capture_output=True)
        own = {"cert_file": f"{folder}/dc1-server-consul-0.pem", "key_file": f"{folder}/dc1-server-consul-0-key.pem"}
        made.start_server(
            encrypt=KEY,
            node_id=NODE_ID,
            ports={"https": 8501},
            acl={"enabled": True, "default_policy": "deny", "tokens": {"initial_management": ROOT, "agent": ROOT}},
            auto_encrypt={"allow_tls": True},
            tls={"defaults": {"ca_file": f"{folder}/consul-agent-ca.pem", **own}},
            http_config={"block_endpoints": ["/v1/event"]},
        )
        wait_until(lambda: made.api("connect/ca/roots", method="GET", token=ROOT)["Roots"], "the CA", 60)
        yield made


@contextlib.contextmanager
def client(cluster, address=CLIENT, tokens=None, **settings):
    """Run a client, and give what waits until a function finds something in its log."""
    name = f"client-{uuid.uuid4().hex[:8]}"
    rights = {"enabled": True, "default_policy": "deny", "tokens": tokens or {"default": ROOT}}
    cluster.start_stock(name, address, **{"encrypt": KEY, "retry_join": [SERVER], "acl": rights} | settings)

    def logged(find):
        log = cluster.directory / f"{name}.log"
        try:
            wait_until(lambda: find(log.read_text()), "the text")
        except AssertionError:
            pytest.fail(f"the text is not in the log:\n{log.read_text()}")
        return find(log.read_text())

    try:
        yield logged
    finally:
        cluster.stop(name)


def with_auto_encrypt(cluster):
    return {"auto_encrypt": {"tls": True}, "tls": {"defaults": {"ca_file": f"{cluster.directory}/consul-agent-ca.pem"}}}


@pytest.mark.parametrize("exists", [False, True], ids=["revoked", "without rights"])
def test_a_refused_token(cluster, exists):
    token = cluster.api("acl/token", {}, token=ROOT)["SecretID"] if exists else str(uuid.uuid4())
    with client(cluster, tokens={"agent": token}, **with_auto_encrypt(cluster)) as logged:
        assert consul.REFUSED_TOKEN.search(logged(join.parse_unsigned).reason)
        assert logged(fetch.ROTATED.search if exists else lambda log: fetch.NO_SUCH_TOKEN in log)


def test_another_gossip_key_after_a_signed_certificate(cluster):
    with client(cluster, tokens={"agent": ROOT}, encrypt=OTHER_KEY, **with_auto_encrypt(cluster)) as logged:
        assert logged(fetch.ROTATED.search)
        assert logged(join.SIGNED.search)


def test_a_server_that_is_down(cluster):
    with client(cluster, retry_join=[REMOTE], **with_auto_encrypt(cluster)) as logged:
        assert logged(join.parse_unsigned) == (join.DOWN, f"{REMOTE}:8300", "connection refused", "")


def test_a_shared_node_id(cluster):
    with client(cluster, node_id=NODE_ID) as logged:
        logged(join.parse)
    log = cluster.directory / "server.log"
    wait_until(lambda: node.CONFLICT.search(log.read_text()), "the conflict in the server's log")


def test_a_blocked_endpoint(cluster):
    with pytest.raises(OSError, match=deploy.BLOCKED):
        cluster.api("event/list", method="GET", token=ROOT)


def test_a_port_that_needs_tls(cluster):
    status, body = cluster.inside(lambda: http.exchange((SERVER, 8501), http.Request("GET", "/", {"Host": SERVER}), 10))
    assert (status, body.strip()) == (400, http.NEEDS_TLS + b".")


def test_the_description_of_the_management_token(cluster):
    assert cluster.api("acl/token/self", method="GET", token=ROOT)["Description"] in acl.MANAGEMENT


def test_the_catalog_finds_a_node_by_its_id(cluster):
    wait_until(lambda: cluster.api("catalog/node/server", method="GET", token=ROOT), "the node")
    assert cluster.api(f"catalog/node/{NODE_ID}?stale", method="GET", token=ROOT)["Node"]["Node"] == "server"


def test_the_transaction_before_a_backup_has_its_place_in_the_log(cluster):
    class Follower(Client):
        def read(self, path):
            answer = super().read(path)
            answer.value["Stats"]["raft"]["state"] = "Follower"
            return answer

    agent = Follower(load_host(str(cluster.host.root)), (SERVER, 8500), ROOT)
    assert cluster.inside(lambda: snapshot._catch_up(agent))


def test_a_refused_service_and_a_member_that_misses_a_key(cluster):
    with client(cluster, STOCK, {"agent": ROOT}, services=[{"name": "web"}]) as logged:
        assert logged(lambda log: node.REFUSAL in log)
    assert rotation.MISSING == deploy.INCOMPLETE
    with pytest.raises(OSError, match=rotation.MISSING):
        cluster.api("operator/keyring", method="GET", token=ROOT)


def test_a_cached_name_that_has_no_server(cluster):
    with client(cluster, retry_join=[REMOTE], dns_config={"use_cache": True}) as logged:

        def names(log):
            # The late reply to an earlier query may reach the same port.
            with contextlib.suppress(dns.exception.Timeout, dns.query.BadResponse):
                cluster.ask((CLIENT, 8600), "web.service.consul", seconds=0.1)
            return cache.FAILED.findall(log)

        assert logged(names)[0] == "web"
        assert cache.KNOWN.match(logged(cache.ERROR.findall)[0])


def test_the_addresses_that_an_agent_is_about_to_join(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(consul_program().parent), prepend=":")
    assert cluster.inside(lambda: autojoin._ask_cloud([REMOTE], str(tmp_path / "agent"))) == [REMOTE]


def test_a_host_without_an_address(tmp_path):
    need("root")
    (tmp_path / "a.hcl").write_text(f'data_dir = "{tmp_path}"')
    command = ["unshare", "--net", consul_program(), "validate", tmp_path]
    assert consul.NO_ADDRESS.search(subprocess.run(command, capture_output=True, text=True, check=False).stderr)
