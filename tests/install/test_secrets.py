"""Scenario: a cluster with gossip key, TLS and ACLs that deny by default, and nothing secret where others can read it.

The hosts go from nothing to a closed cluster as the manual page tells, then every secret is replaced. The tests follow
each other on the same two hosts.
"""

import json
import re
from collections.abc import Iterator

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.lab import Lab
from host_program.consul import releases
from tests.support.cluster import (
    API,
    FOLDER,
    GOSSIP,
    TLS,
    TOKENS,
    Cluster,
    all_lines,
    base_lines,
    both,
    certificates,
    configure,
    give,
    gossip_key,
    links,
    members,
    pid,
    two_hosts,
)
from tests.support.containers.upstream import Upstream
from tests.support.documented import block_with
from tests.support.packages import ADDRESS, DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

HAS_DNS_TOKEN = releases.has(VERSION, releases.DNS_TOKEN)
GUIDE = ROOT / "docs" / "operate" / "own-secrets.md"
SERVICE = '{"service": {"name": "from-file", "port": 7}}'
# Reads the arguments of every process, for as long as the scenario lasts. Consul's own commands run for longer than the
# pause. A single process does it: a shell that starts one for each look takes a fifth of a processor from all others.
SAMPLER = """
import glob, time
seen = set()
while True:
    for path in glob.glob("/proc/[0-9]*/cmdline"):
        try:
            with open(path, "rb") as file:
                words = set(file.read().split(bytes(1)))
        except OSError:
            continue
        for word in words - seen:
            print(word.decode(errors="replace"), flush=True)
        seen |= words
    time.sleep(0.03)
"""


@pytest.fixture(scope="module")
def cluster(lab: Lab, settled: str, upstream: Upstream, distribution: Distribution) -> Iterator[Cluster]:
    """Give a server and a client to be; Consul is stopped, has no data, and gets its settings by the tests."""
    with two_hosts(lab, settled, upstream, distribution.name) as made:
        for host in made.hosts:
            host.run(
                f"mkdir -m 0750 {FOLDER} && chgrp consul {FOLDER} && systemctl stop consul && rm -rf /opt/consul/*"
            )
            host.put("/root/sampler", SAMPLER)
            host.run("systemd-run --unit=sampler --property=StandardOutput=file:/run/arguments python3 /root/sampler")
        yield made


def test_consul_never_starts_without_the_key_that_it_is_to_have(cluster: Cluster) -> None:
    """The unit counts an exit with 1 as success, also that of the script before the start."""
    server = cluster.server
    server.put(f"/etc/default/{NAME}", GOSSIP)
    server.run("rm -rf /run/consul-docker-host/consul.whole /var/lib/consul-docker-host/rendered")
    server.run("systemctl restart consul", check=False)
    server.run("sleep 3; ! pgrep -x consul")
    server.run("systemctl stop consul; systemctl reset-failed consul")


def test_a_cluster_that_denies_by_default_starts(cluster: Cluster) -> None:
    server = cluster.server
    certificates(cluster)
    key = gossip_key(cluster)
    give(server, "gossip.key", f"{key}\r\n")
    configure(server, base_lines(cluster, server) + GOSSIP + TLS)
    server.wait_until(f"curl -sf {API}/status/leader | grep -q :8300", 30, what="a leader")
    server.wait_until(f"curl -s {API}/acl/policies | grep -q 'lacks permission'", 30, what="ACLs are ready")


def test_the_check_says_what_a_host_without_tokens_needs(cluster: Cluster) -> None:
    found = links(cluster.server)
    assert found["api"]["state"] == "broken"
    assert "AGENT_TOKEN_FILE=" in found["api"]["remedy"]
    assert ("DNS_TOKEN_FILE=" if HAS_DNS_TOKEN else "give the anonymous token") in found["dns"]["remedy"]
    assert cluster.server.output(f"{DIG} consul.service.consul") == ""


def test_the_documented_commands_make_the_tokens(cluster: Cluster) -> None:
    """Pasting them a second time replaces none."""
    server = cluster.server
    commands = block_with(GUIDE, "acl bootstrap")
    server.run(["bash", "-c", f"set -e; cd /root; {commands}"])
    made = server.output("cd /root; sha256sum bootstrap.txt *.token")
    server.run(["bash", "-c", f"set -e; cd /root; {commands}"])
    assert server.output("cd /root; sha256sum bootstrap.txt *.token") == made
    cluster.secrets.insert(0, server.output("awk '/^SecretID/ { print $2 }' /root/bootstrap.txt"))
    for name in ("agent", "dns", "services", "registrator"):
        token = server.file(f"/root/{name}.token").text
        cluster.secrets.append(token.strip())
        for host in cluster.hosts:
            give(host, f"{name}.token", token)
    assert len(set(filter(None, cluster.secrets))) == len(cluster.secrets)


def test_tokens_reach_a_running_agent(cluster: Cluster) -> None:
    server = cluster.server
    before = pid(server)
    output = configure(server, all_lines(cluster, server))
    assert "reloads its tokens" in output
    if not HAS_DNS_TOKEN:
        assert server.output(f"{DIG} consul.service.consul") == ""
        cluster.manage(block_with(GUIDE, "-id anonymous"))
    server.wait_until(f'[ "$({DIG} consul.service.consul)" = {server.address()} ]', 20, what="names are answered")
    server.wait_until(lambda: links(server)["api"]["state"] == "ok", 10)
    assert pid(server) == before


def test_an_agent_without_the_key_is_not_let_in(cluster: Cluster) -> None:
    client = cluster.client
    configure(client, base_lines(cluster, client) + TLS + TOKENS)
    client.wait_until("journalctl -u consul | grep -q 'Failed to join\\|failed to join'", 30, what="it tried to join")
    # The agent of the server's own commands has left, and is in the list for some seconds more.
    client.wait_until(lambda: members(cluster) == {(cluster.server.name, "alive")}, 40, what="nobody else is a member")


def test_an_agent_with_the_key_joins(cluster: Cluster) -> None:
    client = cluster.client
    give(client, "gossip.key", cluster.server.file(f"{FOLDER}/gossip.key").text)
    configure(client, all_lines(cluster, client))
    client.wait_until(lambda: members(cluster) == both(cluster), 60, what="both are members")
    client.wait_until(f'[ "$({DIG} consul.service.consul)" = {cluster.server.address()} ]', 30)
    for host in cluster.hosts:
        host.wait_until(lambda host=host: links(host)["joined"]["state"] == "ok", 20)  # type: ignore[misc]
        assert links(host)["settings"]["state"] == "ok"
        assert host.output("curl -s --max-time 5 http://127.0.0.1:8500/v1/agent/self") != ""


def test_gossip_and_calls_are_encrypted(cluster: Cluster) -> None:
    for host in cluster.hosts:
        serf = json.loads(
            host.output(f"printf 'X-Consul-Token: %s' $(cat {FOLDER}/agent.token) | curl -s -H @- {API}/agent/self")
        )
        assert serf["Stats"]["serf_lan"]["encrypted"] == "true"
        assert serf["DebugConfig"]["TLS"]["InternalRPC"]["VerifyOutgoing"] is True


@pytest.mark.parametrize("path", ["kv/story", "agent/service/register", "agent/maintenance?enable=true", "agent/leave"])
def test_nobody_writes_without_a_token(cluster: Cluster, path: str) -> None:
    """The agent's own token is not lent to whoever sends none."""
    asked = f"curl -s -o /dev/null -w '%{{http_code}}' -X PUT --data '{{\"Name\": \"x\"}}' '{API}/{path}'"
    for host in cluster.hosts:
        assert host.output(asked) == "403"


def test_a_service_comes_and_goes_with_registrators_token(cluster: Cluster) -> None:
    client = cluster.client
    asked = f"printf 'X-Consul-Token: %s' $(cat {FOLDER}/registrator.token) | curl -sf --max-time 5 -H @- -X PUT"
    client.run(
        f"""{asked} --data '{{"Name": "web", "Address": "192.0.2.7", "Port": 80}}' {API}/agent/service/register"""
    )
    cluster.server.wait_until(f'[ "$({DIG} web.service.consul)" = 192.0.2.7 ]', 15)
    client.run(f"{asked} {API}/agent/service/deregister/web")
    cluster.server.wait_until(f'[ -z "$({DIG} web.service.consul)" ]', 15)
    assert client.run(f"{asked} {API}/kv/story", check=False).returncode == 22


def test_a_service_from_a_file_is_registered_with_its_own_token(cluster: Cluster) -> None:
    """That is the remedy of `check` where Consul has no token for all of them."""
    client, file = cluster.client, "/etc/consul.d/own-token.json"
    service = {"name": "own-token", "port": 7}
    client.put(file, json.dumps({"service": service}))
    client.run([NAME, "apply"])
    is_lost = not releases.has(VERSION, releases.SERVICES_TOKEN)
    client.wait_until(lambda: ("cannot register own-token" in links(client)["consul"]["text"]) is is_lost, 20)
    service["token"] = client.file(f"{FOLDER}/services.token").text.strip()
    client.put(file, json.dumps({"service": service}), mode=0o640)
    client.run(f"chgrp consul {file}; {NAME} apply")
    cluster.server.wait_until(f'[ "$({DIG} own-token.service.consul)" = {client.address()} ]', 40)
    client.wait_until(lambda: links(client)["consul"]["state"] == "ok", 20)


@pytest.mark.needs_consul(releases.SERVICES_TOKEN)
def test_a_service_from_a_file_is_registered(cluster: Cluster) -> None:
    client = cluster.client
    client.put("/etc/consul.d/from-file.json", SERVICE)
    client.run([NAME, "apply"])
    cluster.server.wait_until(f'[ "$({DIG} from-file.service.consul)" = {client.address()} ]', 40)


def test_others_than_root_are_told_to_become_root(cluster: Cluster) -> None:
    api = links(cluster.client, user="nobody")["api"]
    assert (api["state"], api["remedy"]) == ("warn", f"sudo {NAME} check")


@pytest.mark.needs_consul(releases.DNS_TOKEN)
def test_a_new_token_needs_no_restart(cluster: Cluster) -> None:
    client, before = cluster.client, pid(cluster.client)
    cluster.manage("""echo 'key "none" { policy = "read" }' | consul acl policy create -name none -rules -""")
    for policy, answer in (("none", ""), ("dns", cluster.server.address())):
        give(client, "dns.token", cluster.new_token(policy))
        client.run([NAME, "apply"])
        client.wait_until(f'[ "$({DIG} @{ADDRESS} -p 8600 consul.service.consul)" = "{answer}" ]', 30)
    assert pid(client) == before


def test_a_new_certificate_needs_no_restart(cluster: Cluster) -> None:
    client = cluster.client
    client.put("/etc/consul.d/https.json", '{"ports": {"https": 8501}}')
    client.run([NAME, "apply"])
    shown = "openssl s_client -connect 127.0.0.1:8501 </dev/null 2>/dev/null | openssl x509 -noout -serial"
    client.wait_until(shown, 30, what="a certificate is shown")
    serial, before = client.output(shown), pid(client)
    certificates(cluster)
    for host in cluster.hosts:
        host.run([NAME, "apply"])
    expected = client.output(f"openssl x509 -noout -serial -in {FOLDER}/cert.pem")
    assert expected != serial
    client.wait_until(f'[ "$({shown})" = "{expected}" ]', 15, what="the new certificate is shown")
    assert pid(client) == before


def test_a_new_gossip_key_is_taken_after_a_restart(cluster: Cluster) -> None:
    key = gossip_key(cluster)
    for host in cluster.hosts:
        give(host, "gossip.key", key)
        assert "consul is being restarted" in host.output([NAME, "apply"])
    cluster.client.wait_until(lambda: members(cluster) == both(cluster), 60, what="both are members again")


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ("printf 'sesame\\n' >gossip.key", f"GOSSIP_KEY_FILE: {FOLDER}/gossip.key is not the base64"),
        ("rm cert.pem", f"CERT_FILE: {FOLDER}/cert.pem does not exist"),
        (": >agent.token", f"AGENT_TOKEN_FILE: {FOLDER}/agent.token is empty"),
        ("chmod 0644 key.pem", f"KEY_FILE: users other than root and Consul can read {FOLDER}/key.pem"),
    ],
)
def test_a_wrong_secret_is_reported_and_consul_keeps_running(cluster: Cluster, change: str, said: str) -> None:
    client, before = cluster.client, pid(cluster.client)
    client.run(f"cp -a {FOLDER} /root/kept && cd {FOLDER} && {change}")
    done = client.run([NAME, "apply"], check=False)
    assert re.search(rf"/etc/default/{NAME}:[0-9]+: {re.escape(said)}", done.output)
    assert said in client.run([NAME, "check"], check=False).stdout
    assert pid(client) == before
    client.run("systemctl restart consul")
    client.wait_until(lambda: members(cluster) == both(cluster), 60, what="it comes back with what it had")
    client.run(f"journalctl -u consul --no-pager | grep -qF '{said}'")
    client.run(f"rm -r {FOLDER} && mv /root/kept {FOLDER} && {NAME} apply")


def test_no_secret_is_printed_or_left_readable(cluster: Cluster) -> None:
    patterns = "\n".join(sorted(set(cluster.secrets))) + "\n"
    for host in cluster.hosts:
        host.put("/root/patterns", patterns, mode=0o600)
        told = (
            f"{{ journalctl --no-pager --all --output=cat; {NAME} check --json; {NAME} status; systemctl show '*'; }}"
        )
        assert host.run(f"{told} 2>&1 | grep -cF -f /root/patterns", check=False).stdout.strip() == "0"
        assert host.output("grep -c consul.d /run/arguments") != "0"
        assert host.run("grep -cF -f /root/patterns /run/arguments", check=False).stdout.strip() == "0"
        found = host.run(
            "grep -rlF -f /root/patterns /etc /run /var /usr /opt /root /tmp --exclude=patterns --exclude-dir=pki"
            " | xargs stat -c '%n %a %U:%G'; rm /root/patterns",
            check=False,
        ).stdout.splitlines()
        assert any(line.startswith(f"{FOLDER}/gossip.key ") for line in found)
        allowed = ("0 root:root", "0 root:consul", "0 consul:consul")
        assert [line for line in found if not line.endswith(allowed)] == []
