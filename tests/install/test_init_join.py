"""Scenario: `init` and `join` make a secure cluster of fresh hosts. The tests follow each other on the same hosts.

The host "second" begins with a cluster of its own, which provides what is foreign to the cluster of "first".
"""

import json
import time
from dataclasses import dataclass, field

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import reboot
from tests.install import init_kit as kit
from tests.install.init_kit import INPUT, kill, processes, refusal, secrets
from tests.install.test_secrets import SAMPLER
from tests.support.members import DIRECTORY, SECONDS, as_root, findings, fresh_hosts, init, join, token, voters
from tests.support.packages import ADDRESS, DIG, NAME

pytestmark = [pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

API = f"http://{ADDRESS}:8500/v1"
# A server that has just become the leader answers other reads from its last snapshot, until it has applied its log.
READ = f"curl -s '{API}/kv/article?raw&consistent'"
UPKEEP = f"{NAME}-upkeep.service"
DAY = 24 * 3600


@dataclass
class Site:
    """The hosts, and what earlier tests leave to later ones."""

    first: Host
    client: Host
    second: Host
    tokens: dict = field(default_factory=dict)
    notes: dict = field(default_factory=dict)


@pytest.fixture(scope="module")
def site(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "first", "client", "second") as made:
        # The HTTPS port shows the client's certificate.
        made[1].put("/etc/consul.d/https.json", '{"ports": {"https": 8501}}')
        yield Site(*made)


def sample_arguments(host):
    host.put("/root/sampler", SAMPLER)
    host.run("systemd-run --unit=sampler --property=StandardOutput=file:/run/arguments python3 /root/sampler")


def wait_until_green(host):
    host.wait_until(lambda: findings(host) == [], 60, what="check finds nothing")


def listed(server):
    return [line.split()[:2] for line in token(server, "--list").splitlines()[1:]]


def test_init_makes_a_working_server(site):
    host = site.second
    assert f"{NAME} token | ssh root@HOST {NAME} join -" in init(host).output
    assert findings(host) == []
    assert host.output(f"{DIG} consul.service.consul") == host.address()
    assert json.loads(host.output(f"{NAME} plan --json"))["changes"] == []
    assert host.output(f"systemctl is-active {kit.TIMER}") == "active"


def test_root_has_all_rights_and_nobody_else(site):
    host = site.second
    as_root(host, "consul snapshot save /root/a.snap && consul keyring -list && consul acl token list")
    host.run(f'eval "$({NAME} env)"; consul snapshot save /root/b.snap')
    host.run(f"{NAME} consul snapshot save /root/c.snap && rm /root/[abc].snap")
    for path in ("snapshot", "operator/keyring", "acl/tokens"):
        assert host.output(f"curl -s -o /dev/null -w '%{{http_code}}' {API}/{path}") == "403"
    assert "TOKEN" not in host.run(["bash", "-lc", f"env; {NAME} env"], user="nobody").stdout


def test_a_killed_init_is_completed_with_the_same_secrets(site):
    first = site.first
    sample_arguments(first)
    kill(first, "os, 'rename'", "init")
    first.run(f"test ! -e {DIRECTORY}")
    kill(first, "activate, 'start_consul'", "init")
    made = secrets(first)
    # Between a policy and its token, and before the agent gets its own token.
    kill(first, "manage, 'call', 5", "init")
    assert f"run again: {NAME} init" in first.run([NAME, "token"], check=False).stderr
    kill(first, "activate, 'apply', 2", "init")
    init(first)
    assert (secrets(first), findings(first)) == (made, [])
    assert first.output(f"ls -d {DIRECTORY}*") == DIRECTORY
    site.tokens.update(expired=token(first, "--ttl", "1m"), client=token(first), server=token(first, "--server"))


def test_a_lone_server_is_back_after_a_reboot(site):
    host = site.second
    host.run(f"curl -sf -X PUT -d kept {API}/kv/article")
    reboot(host)
    wait_until_green(host)
    assert host.output(READ) == "kept"
    assert host.output(f"systemctl is-active {kit.TIMER}") == "active"
    site.tokens["foreign"] = token(host)


def test_a_host_of_another_cluster_is_refused(site):
    host = site.second
    host.run(f"systemctl stop '{NAME}-*.timer'")
    assert "is a member of another cluster than the token's" in refusal(host, site.tokens["server"])
    host.run(f"systemctl stop consul && rm -r {DIRECTORY}")
    message = "/opt/consul has the data of another cluster"
    assert message in refusal(host, site.tokens["server"])
    assert message in host.run([NAME, "init"], check=False).stderr
    host.run(f"test ! -e {DIRECTORY} && test -s /opt/consul/raft/wal/wal-meta.db -o -s /opt/consul/raft/raft.db")


def test_an_unreachable_server_is_named(site):
    sample_arguments(site.client)
    message = refusal(site.client, site.tokens["foreign"])
    assert f"no server answers ({site.second.address()}: Connection refused)" in message


def test_a_server_joins(site):
    second = site.second
    second.run("rm -r /opt/consul/*")
    sample_arguments(second)
    join(second, site.tokens["server"])
    second.run("rm /root/join.token")
    second.wait_until(lambda: voters(second) == {"first", "second"}, 60)
    mine, theirs = secrets(second), secrets(site.first)
    assert [name for name in theirs if mine[name] != theirs[name]] == ["server.pem"]


def test_servers_get_certificates_of_a_minute(site):
    """The tests up to that of the renewal fill the minute."""
    servers = (site.first, site.second)
    site.notes["processes"] = [processes(server) for server in servers]
    site.notes["end"] = max(kit.give_short_certificate(server, 60) for server in servers)


def test_a_damaged_and_a_foreign_token_are_refused(site):
    assert f'{INPUT}" is a damaged or incomplete join token' in refusal(site.client, site.tokens["client"][:-20])
    message = refusal(site.client, site.tokens["foreign"])
    assert f"the server at {site.second.address()} belongs to another cluster" in message


def test_a_revoked_token_is_refused(site):
    before = listed(site.first)
    text = token(site.first, "--ttl", "never")
    assert token(site.second, "--list").splitlines()[-1].endswith("never")
    ((name, role),) = (each for each in listed(site.first) if each not in before)
    assert role == "client"
    token(site.second, "--revoke", name)
    assert "the join token was revoked" in refusal(site.client, text)


def test_a_wrong_clock_is_refused(site):
    message = refusal(site.client, site.tokens["client"], "shift_clock(600)")
    assert "this host's clock says" in message
    assert "timedatectl set-ntp true" in message


def test_a_taken_name_is_refused(site):
    site.client.run(f"echo NODE_NAME=First >>/etc/default/{NAME}")
    message = refusal(site.client, site.tokens["client"])
    assert f"the member at {site.first.address()} has this host's name, First" in message
    site.client.run(f"sed -i /^NODE_NAME=/d /etc/default/{NAME}")


def test_the_timer_renews_certificates_without_a_restart(site):
    servers = (site.first, site.second)
    for server in servers:
        server.wait_until(lambda server=server: kit.served_until(server) > time.time() + 364 * DAY, 60)
        assert "certificate is renewed" in server.output(f"journalctl -u {UPKEEP}")
    time.sleep(max(0, site.notes["end"] + 1 - time.time()))
    # One of them is the follower, which opens a new connection to the leader for a snapshot.
    for server in servers:
        server.wait_until("bash -lc 'consul snapshot save /run/after.snap' && rm /run/after.snap", 30)
    assert [processes(server) for server in servers] == site.notes["processes"]


def test_an_expired_token_is_refused(site):
    assert "the join token expired at" in refusal(site.client, site.tokens["expired"])


def test_a_killed_join_is_completed_at_the_prompt(site):
    client = site.client
    client.put(INPUT, site.tokens["client"], mode=0o600)
    # Each run begins while the temporary agent of the last one is leaving.
    for moment in ("fetch, 'read_files'", "os, 'rename'"):
        kill(client, moment, "join", INPUT)
        client.run(f"test ! -e {DIRECTORY}")
    kill(client, "activate, 'start_consul'", "join", INPUT)
    made = secrets(client)
    shown = client.run(["python3", "-c", kit.TYPIST], seconds=SECONDS).stdout
    assert "This host is a client of the cluster in dc1." in shown
    assert "CDH1" not in shown
    assert (secrets(client), findings(client)) == (made, [])
    assert set(secrets(site.first)) - set(made) == {"management.token", "ca-key.pem", "server.pem"}
    assert client.output(f"curl -s -X PUT -d 1 {API}/kv/article") == "true"


def test_no_token_of_a_client_reads_the_secrets_of_servers(site):
    ask = "for file in *.token; do sed 's/^/X-Consul-Token: /' $file | curl -s -H @- '%s'; done"
    answers = site.client.output(f"cd {DIRECTORY}; {ask % f'{API}/{{query,acl/tokens,kv/?recurse}}'}")
    assert "lacks permission 'acl:read'" in answers
    assert f"{NAME}-servers" not in answers
    assert site.first.file(f"{DIRECTORY}/management.token").text.strip() not in answers
    assert "PRIVATE KEY" not in answers


def test_a_repeated_init_or_join_changes_and_restarts_nothing(site):
    first, client = site.first, site.client
    before = [(secrets(host), processes(host)) for host in (first, client)]
    init(first)
    client.run([NAME, "join", INPUT], seconds=SECONDS)
    assert "this host is a client of a cluster" in client.run([NAME, "init"], check=False).stderr
    assert "the token is for a server" in join(client, site.tokens["server"], check=False).stderr
    client.run(f"rm /root/join.token {INPUT}")
    assert [(secrets(host), processes(host)) for host in (first, client)] == before


def test_a_client_gets_a_new_certificate_without_a_restart(site):
    """Its certificate lasts at least an hour, but a new CA makes the agent request one as it does for a renewal."""
    client = site.client
    serial, before = kit.served(client, "127.0.0.1:8501", "serial"), processes(client)
    site.first.put("/root/ca.json", '{"Provider": "consul", "Config": {"LeafCertTTL": "1h", "PrivateKeyBits": 384}}')
    as_root(site.first, "consul connect ca set-config -config-file /root/ca.json")
    client.wait_until(lambda: kit.served(client, "127.0.0.1:8501", "serial") != serial, 60, what="a new certificate")
    assert processes(client) == before


def test_no_secret_is_in_the_journal_or_in_arguments(site):
    words = site.first.output(f"cd {DIRECTORY}; awk '!/^-/' *.token gossip.key; sed -n 2p ca-key.pem").split()
    patterns = "".join(f"{each.strip()}\n" for each in (*words, *site.tokens.values()))
    assert len(words) == 10
    for host in (site.first, site.client, site.second):
        host.run("systemctl stop sampler && grep -q consul.d /run/arguments")
        host.put("/root/patterns", patterns, mode=0o600)
        told = f"{{ journalctl --all --output=cat; cat /run/arguments; {NAME} status; {NAME} config; }} 2>&1"
        assert host.run(f"{told} | grep -cF -f /root/patterns", check=False).stdout.strip() == "0"
        readable = f"grep -rlsF -D skip -f - /etc /run/{NAME} /var/lib/{NAME} /opt/consul"
        assert host.run(f"runuser -u nobody -- {readable} </root/patterns", check=False).output == ""


def test_members_outlast_their_tokens_and_a_reboot(site):
    assert sorted(role for _, role in listed(site.first)) == ["client", "server"]
    for name, _ in listed(site.first):
        token(site.first, "--revoke", name)
    assert listed(site.first) == []
    reboot(site.client)
    wait_until_green(site.client)
    assert voters(site.second) == {"first", "second"}


def test_a_client_starts_without_the_server_that_it_joined_by(site):
    first, client, second = site.first, site.client, site.second
    client.put(f"{DIRECTORY}/servers", f"{first.address()}\n")
    before = processes(client)
    client.run(f"systemctl start {UPKEEP} && {NAME} apply")
    assert client.file(f"{DIRECTORY}/servers").text.split() == sorted((first.address(), second.address()))
    assert processes(client) == before
    as_root(first, "consul leave")
    client.run("systemctl restart consul")
    client.wait_until(f'[ "$({DIG} consul.service.consul)" = {second.address()} ]', 60)
    assert client.output(READ) == "1"


def test_a_server_is_a_member_again_after_a_purge_and_an_installation(site, installer):
    second, digests = site.second, f"cd {DIRECTORY} && sha256sum ca* gossip* *.token"
    before = second.output(digests)
    assert f"{DIRECTORY} is kept" in installer.purge(second).output
    assert second.output(f"ls -A /etc/{NAME}") == "cluster"
    assert second.output(digests) == before
    installer.install(second)
    second.wait_until(lambda: voters(second) == {"second"}, 90, what="it leads again")
    assert second.output(READ) == "1"
