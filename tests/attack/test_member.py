"""Attackers in a cluster of `init`: a container, a local user, root on a client, and whoever has a join token.

No endpoint is blocked there, so every refusal is by Consul's ACLs. The tests follow each other on the same two hosts.
"""

import json
import re
import uuid
from dataclasses import dataclass, field

import pytest

from consul_docker_host.testbed.host import Host
from host_program.cluster import join_token
from host_program.settings.membership import POLICIES
from tests.attack.ask import STREAMS
from tests.attack.conftest import RESOLV_CONF
from tests.attack.rights import CLOSED, DETOURS, KEY, LISTS, QUERY_NAME, RIGHTS
from tests.attack.test_api import AT, BLOCKED, ENDPOINTS, HERE, ask, outcome
from tests.install.test_native_unit import ENGINE, UNIT
from tests.support.members import DIRECTORY, MAKE_FRESH, SECONDS, as_root, init, join, token, voters
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.sequence]

API = f"http://{AT}/v1"
AS_USER = "setpriv --reuid=nobody --regid=nogroup --clear-groups"
OF_MEMBERS = (*POLICIES, "keys")
OF_SERVERS = {"management", "ca-key.pem", "server.pem", "the clients' CA"}
EVERYTHING = [*(each.line for each in ENDPOINTS if each.path not in STREAMS), *LISTS, *DETOURS]
# A server that refuses a snapshot closes the connection, at times before the client has read why.
REFUSALS = ("Permission denied", "Access is restricted", "read: connection reset by peer")


@dataclass(frozen=True, kw_only=True)
class Cluster:
    """Two members, the ID of the prepared query, and all secrets by name: a token has that of its policy."""

    server: Host
    client: Host
    query: str
    secrets: dict[str, str] = field(repr=False)

    def found_in(self, text):
        """Return the names of the secrets that a text has."""
        return {name for name, secret in self.secrets.items() if secret in text}


@pytest.fixture(scope="module")
def cluster(lab, settled, server, app):
    """Give the cluster. A container follows the server's log and metrics from before the first join token."""
    with lab.host(settled, name="client", resolv_conf=RESOLV_CONF) as client:
        for host in (server, client):
            host.run(MAKE_FRESH, seconds=SECONDS)
            host.put("/var/tmp/ask.py", (HERE / "ask.py").read_bytes())
        init(server)
        for name, path in (("log", "monitor?loglevel=trace"), ("metrics", "metrics/stream")):
            server.run(f"systemd-run {app} curl -sN -o /var/tmp/heard.{name} {API}/agent/{path}")
        token(server, "--server")
        text = token(server)
        join(client, text)
        as_root(server, " && ".join(f"consul kv put {key} 1" for key in CLOSED))
        # A snapshot also leaves a copy of the cluster's state in Consul's data directory.
        as_root(server, "consul kv put article 1 && consul snapshot save /root/a.snap")
        for host in (server, client):
            host.run(f"consul services register -token-file={DIRECTORY}/open.token -name=web")
        secrets = {name: server.file(f"{DIRECTORY}/{name}.token").text.strip() for name in (*OF_MEMBERS, "management")}
        keys = {name: server.file(f"{DIRECTORY}/{name}").text for name in ("ca-key.pem", "server.pem")}
        keys["the clients' CA"] = manage(server, "connect/ca/configuration")["Config"]["PrivateKey"]
        secrets |= {name: re.findall(r"PRIVATE KEY-----\n(.{64})", pem)[0] for name, pem in keys.items()}
        invitation = join_token.parse(text.encode())
        secrets |= {"join": invitation.secret, "gossip": invitation.gossip_key}
        yield Cluster(server=server, client=client, query=manage(server, "query")[0]["ID"], secrets=secrets)


def manage(server, path):
    secret = server.file(f"{DIRECTORY}/management.token").text.strip()
    return json.loads(ask(server, "", AT, [f"GET /v1/{path} "], token=secret)[0][1])


def answers(cluster, host, prefix, lines, secret="", *, at_once=1):
    names = {"SERVER": cluster.server.address(), "QUERY": cluster.query, "UNIQUE": uuid.uuid4().hex}
    filled = [re.sub("|".join(names), lambda match: names[match[0]], line) for line in lines]
    return dict(zip(lines, ask(host, prefix, AT, filled, token=secret, at_once=at_once), strict=True))


def assert_rights(cluster, host, prefix, policy, secret=""):
    """Assert that a caller has exactly the rights of a policy, and learns no secret but its own token."""
    got = answers(cluster, host, prefix, list(RIGHTS), secret)
    got = answers(cluster, host, prefix, EVERYTHING, secret, at_once=8) | got
    wrong = {
        line: got[line]
        for line, allowed in RIGHTS.items()
        if not (got[line][0] == 200 if policy in allowed else any(each in got[line][1] for each in REFUSALS))
    }
    assert wrong == {}
    assert [line for line, answer in got.items() if answer[0] == 0 or outcome(*answer) == BLOCKED] == []
    listed = "".join(got[line][1] for line in LISTS if got[line][0] == 200)
    assert (KEY in listed, QUERY_NAME in listed) == (policy == "join", False)
    assert [key for key in CLOSED if key in listed] == []
    assert cluster.found_in(str(got)) == ({"join", *POLICIES} if policy == "join" else {policy})


def readable(cluster, host, prefix):
    """Return the secrets that a user finds in the host's files and in the arguments of its processes."""
    host.put("/var/tmp/wanted", "\n".join(cluster.secrets.values()))
    places = "/etc /opt /run /tmp /var/backups /var/lib /var/log /proc/[0-9]*/cmdline"
    return cluster.found_in(host.run(f"{prefix} grep -rsahoF -f /var/tmp/wanted {places}", check=False).stdout)


def test_no_message_says_that_an_endpoint_is_blocked(cluster):
    for host in (cluster.server, cluster.client):
        assert host.output(f"{NAME} block-list") == ""
        for prefix in ("", AS_USER):
            status = host.run(f"{prefix} {NAME} status", check=False).stdout
            assert ("dc1" in status, "blocks" in status) == (True, False), status


@pytest.mark.parametrize("policy", [*OF_MEMBERS, "join"])
def test_no_token_of_a_client_has_more_than_its_policy(cluster, policy):
    assert_rights(cluster, cluster.client, "", policy, cluster.secrets[policy])
    assert voters(cluster.server) == {"victim"}


def test_a_client_has_no_secret_of_servers_and_a_local_user_has_none_at_all(cluster):
    assert readable(cluster, cluster.client, "") == {*OF_MEMBERS, "gossip"}
    assert readable(cluster, cluster.server, "") >= OF_SERVERS
    for host in (cluster.server, cluster.client):
        assert readable(cluster, host, AS_USER) == set()


@pytest.mark.parametrize(("policy", "more"), [("keys", set()), ("builtin/global-read-only", {"gossip"})])
def test_a_token_that_reads_everything_gets_no_secret_of_servers(cluster, policy, more):
    if policy == "keys":
        as_root(cluster.server, """consul acl policy create -name keys -rules 'key_prefix "" { policy = "read" }'""")
    made = json.loads(as_root(cluster.server, f"consul acl token create -format=json -policy-name {policy}").stdout)
    got = answers(cluster, cluster.server, "", [*RIGHTS, *EVERYTHING], made["SecretID"])
    assert cluster.found_in(str(got)) == {*POLICIES, *more}
    assert got["GET /v1/snapshot "][0] == 403


@pytest.mark.parametrize(
    ("name", "verdict"),
    [
        ("localhost", "victim"),
        ("shop.api-gateway.consul", "victim"),
        ("blog.api-gateway.dc1.consul", "victim"),
        ("server.dc1.consul", "not authorized to sign for this name"),
    ],
)
def test_a_clients_certificate_is_valid_unless_it_has_the_name_of_servers(cluster, name, verdict):
    client, unit = cluster.client, f"agent-{name.partition('.')[0]}"
    config = {
        "node_name": unit,
        "data_dir": f"/root/{unit}",
        "bind_addr": client.address(),
        "ports": {"http": -1, "https": 9501, "dns": -1, "grpc_tls": -1, "serf_lan": 9301},
        "encrypt": cluster.secrets["gossip"],
        "retry_join": [f"{cluster.server.address()}:8301"],
        "tls": {"defaults": {"ca_file": f"{DIRECTORY}/ca.pem", "verify_outgoing": True}},
        "auto_encrypt": {"tls": True, "dns_san": [name]},
        "acl": {"tokens": {"agent": cluster.secrets["agent"]}},
        "disable_update_check": True,
    }
    client.put("/root/agent.json", json.dumps(config), mode=0o600)
    client.put("/root/roots.pem", manage(cluster.server, "connect/ca/roots")["Roots"][0]["RootCert"])
    client.run(f"systemd-run --collect --unit={unit} consul agent -config-file=/root/agent.json")
    options = f"-http-addr=https://127.0.0.1:9501 -ca-file=/root/roots.pem -tls-server-name={name}"
    try:
        client.wait_until(f"consul members {options} 2>&1 | grep '{verdict}'", 30)
    finally:
        client.run(f"systemctl stop {unit}")


def test_a_certificate_of_the_service_mesh_is_valid(cluster):
    request = ["GET /v1/agent/connect/ca/leaf/web "]
    leaf = json.loads(ask(cluster.client, "", AT, request, token=cluster.secrets["open"])[0][1])
    cluster.client.put("/root/leaf.pem", leaf["CertPEM"])
    assert cluster.client.output("openssl verify -CAfile /root/roots.pem /root/leaf.pem") == "/root/leaf.pem: OK"


def test_a_clients_tokens_suffice_for_the_registrar(cluster):
    client = cluster.client

    def state():
        rows = json.loads(client.run([NAME, "services", "--json"]).stdout)["services"]
        return [(row["service"], row["state"], row["status"]) for row in rows]

    checks = """
WEB["State"]["Health"] = {"Status": "healthy"}
WEB["Config"]["Labels"] = {"SERVICE_CHECK_TTL": "1h", "SERVICE_CHECK_INITIAL_STATUS": "passing"}
"""
    client.put("/root/engine.py", ENGINE.replace("class Handler", f"{checks}class Handler"))
    client.put("/usr/bin/docker", "#!/bin/sh\nexit 1\n", mode=0o755)
    client.run("systemd-run --unit=engine python3 /root/engine.py")
    client.wait_until("[ -S /run/docker.sock ]", 10)
    client.run(f"systemctl start {UNIT}")
    client.wait_until(lambda: state() == [("nginx", "registered", "passing")], 20)
    assert len(manage(cluster.server, "health/checks/nginx")) == 2
    assert "web: nginx has a TTL check, and at the level keys, the container cannot" in client.output(
        f"{NAME} services"
    )
    assert cluster.server.output(f"{DIG} nginx.service.consul") == client.address()
    for option in ("", "-service=client:web:80"):
        client.run(f"{NAME} consul maint -enable {option}")
        assert state() == [("nginx", "not in DNS", "critical")]
        client.run(f"{NAME} consul maint -disable {option}")
    # The new /usr/bin/docker has triggered this unit, which starts the registrar and would cancel its stop.
    client.wait_until(f"! systemctl is-active {NAME}-late.service | grep -qx activating", 60)
    client.run(f"systemctl stop {UNIT} && {NAME} forget")
    client.wait_until(lambda: manage(cluster.server, "catalog/service/nginx") == [], 10)


def test_root_on_a_client_controls_its_agent_and_not_the_cluster(cluster):
    client = cluster.client
    # Consul 1.14 registers the services of files with the default token.
    client.run([NAME, "set", "CONSUL_ACCESS=open"], seconds=SECONDS)
    client.wait_until(f"curl -s {API}/status/leader | grep -q :8300", 30)
    client.put("/etc/consul.d/db.json", '{"service": {"name": "db"}}')
    client.run(f"{NAME} consul reload")
    client.wait_until(f"{DIG} db.service.consul | grep -qFx {client.address()}", 20)
    client.wait_until(
        f"timeout 5 {NAME} consul monitor -log-level=debug | grep -m1 DEBUG & {DIG} a.consul; wait $!", 30
    )
    refused = client.run(f"{NAME} consul keyring -list", check=False)
    assert (refused.returncode, "Permission denied" in refused.stderr) == (1, True), refused.stderr
    # The server may reset the connection before a client has read its refusal.
    refused = client.run(f"{NAME} consul snapshot save /root/a.snap", check=False)
    assert (refused.returncode, client.file("/root/a.snap").exists) == (1, False)


def test_roots_agent_bypasses_a_custom_block_list_on_a_client(cluster):
    client = cluster.client
    client.put("/etc/consul.d/list.json", '{"http_config": {"block_endpoints": ["/v1/operator"]}}')
    client.run("systemctl restart consul")
    client.wait_until(f"curl -s {API}/operator/keyring | grep -q blocked", 30)
    client.wait_until(f"curl -s {API}/status/leader | grep -q :8300", 30)
    environment = {"CONSUL_HTTP_TOKEN": cluster.secrets["management"]}
    assert "(LAN)" in client.run(f"{NAME} consul keyring -list", environment=environment).stdout


def test_root_can_make_a_client_leave_the_cluster(cluster):
    cluster.client.run(f"{NAME} consul leave")
    cluster.server.wait_until("consul members | grep -E '^client +[0-9.:]+ +left'", 20)


def test_the_log_and_the_metrics_have_shown_no_secret(cluster):
    log, metrics = (cluster.server.file(f"/var/tmp/heard.{name}").text for name in ("log", "metrics"))
    assert ("[TRACE]" in log, f"url=/v1/kv/{KEY}" in log, "Gauges" in metrics) == (True, True, True)
    assert cluster.found_in(log + metrics) == set()


# At the first level the agent still has the configuration of its first start, with the key of the clients' CA.
@pytest.mark.parametrize(
    ("level", "policy"), [("", "keys"), ("open", "open"), ("full", "open"), ("read", "read"), ("dns", "dns")]
)
def test_a_container_and_a_local_user_have_the_rights_of_the_level(cluster, app, level, policy):
    server = cluster.server
    if level:
        server.run([NAME, "set", f"CONSUL_ACCESS={level}"], seconds=SECONDS)
        wait_for_consul(server)
    assert_rights(cluster, server, AS_USER, policy)
    if level == "dns":
        assert ask(server, app, AT, ["GET /v1/status/leader "]) == [(0, "")]
    else:
        assert_rights(cluster, server, app, policy)
    assert server.output(f"{app} {DIG} consul.service.consul @{ADDRESS}") == server.address()
    as_root(server, "consul snapshot save /root/a.snap")
