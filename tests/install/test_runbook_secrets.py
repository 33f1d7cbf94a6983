"""Scenario: the runbook in one sequence on one cluster: back up, rotate, expel, lose all servers, restore."""

import contextlib
import itertools
import json
import time
from pathlib import Path

import pytest

from consul_docker_host.testbed.speed import is_within
from tests.install.init_kit import INPUT, kill, patched, processes, refusal, secrets
from tests.install.runbook_kit import API, BACKUP, BACKUPS, DIE, Hosts, copy_backup, follow, has_keys, run, write_keys
from tests.support.members import DIRECTORY, as_root, findings, form, fresh_hosts, join, token, voters
from tests.support.packages import ADDRESS, DIG, NAME
from tests.support.programs import dns_prober

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

KILLED = 128 + 9
IMPATIENT = "from host_program.cluster import rotation; rotation.NOTICE_SECONDS = 1"
WRITER = f"""
number=0
while [ ! -e /root/stop ]; do
    number=$((number + 1))
    [ "$(curl -s -X PUT -d $number {API}/kv/load/$number)" = true ] && echo $number || echo $number >&2
    sleep 0.1
done
"""
LEAKED = "/root/leaked.token"


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "server-1", "server-2", "server-3", "client", "web-3") as made:
        yield Hosts(made)


@contextlib.contextmanager
def load(client, *others):
    """Resolve a name on the hosts and write keys on the client during the block; none of it may fail."""
    for host in (client, *others):
        host.put("/root/prober.py", Path(dns_prober.__file__).read_bytes())
        prober = f"python3 /root/prober.py {ADDRESS} 53 web.service.consul 50"
        host.put("/root/prober.json", "")
        host.run(f"systemd-run --unit=prober --property=StandardOutput=append:/root/prober.json {prober}")
    client.put("/root/writer.sh", WRITER)
    client.run("rm -f /root/stop; systemd-run --unit=writer sh -c 'sh /root/writer.sh >/root/acked 2>/root/refused'")
    yield
    client.run("touch /root/stop; while systemctl --quiet is-active writer; do sleep 0.1; done")
    for host in (client, *others):
        found = json.loads(host.output("systemctl stop prober; cat /root/prober.json"))
        print(host.name, found)
        assert found["asked"] > 100
        assert found["wrong"] == 0, (host.name, found)
    acked = client.file("/root/acked").text.split()
    print("writes", len(acked))
    assert len(acked) > 20
    assert client.file("/root/refused").text == ""
    assert set(acked) <= {line.split(":")[1] for line in client.output("consul kv get -recurse load/").split()}
    client.run("consul kv delete -recurse load/")


def give(server, host, *options):
    return join(host, token(server, *options))


def despite_kills(server, *arguments):
    """Run `rotate` until it ends by itself; each run is killed some requests later than the one before."""
    for call in itertools.count(2, 3):
        done = patched(server, f"kill_at(manage, 'call', {call})", "rotate", *arguments)
        if done.returncode != KILLED:
            break
    assert done.returncode == 0, done.output
    assert call > 2


def stored(host):
    """Return the tokens of a host by their files' names."""
    return dict(line.split(":") for line in host.output(f"cd {DIRECTORY}; grep . *.token").splitlines())


def status(server, secret, request):
    """Return the status with which a server answers a token; `request` is curl's options and a path."""
    server.put("/root/header", f"X-Consul-Token: {secret}\n", mode=0o600)
    return server.output(f"curl -s -o /dev/null -w '%{{http_code}}' -H @/root/header {request}")


def assert_retired(server, tokens):
    node = json.dumps({"Node": "forged", "Address": "192.0.2.9", "Service": {"Service": "web"}})
    requests = (f"{API}/kv/kept/1", f"-X PUT {API}/kv/forged", f"-X PUT -d '{node}' {API}/catalog/register")
    assert {status(server, secret, each) for secret in tokens.values() for each in requests} == {"403"}


def gossip_keys(hosts):
    """Return the keys of each agent from its files: a query by gossip may miss an agent."""
    pools = (host.output("cat /opt/consul/serf/*.keyring | jq -r '.[]'").split() for host in hosts)
    return [set(keys) for keys in pools]


def own_key(host):
    return host.file(f"{DIRECTORY}/gossip.key").text.strip()


def test_a_cluster_is_backed_up(hosts):
    first, _, third, client, stolen = hosts
    # These two register services without a token, and the others stay at the level "keys".
    for host in (third, client):
        host.run([NAME, "set", "CONSUL_ACCESS=open"], seconds=120)
    form(hosts.each[:3], [client, stolen])
    write_keys(client)
    third.run(f"""curl -sf -X PUT -d '{{"Name": "web", "Port": 80}}' {API}/agent/service/register""")
    own = {"Name": "own", "Port": 81, "Check": {"TTL": "1h", "Status": "passing"}}
    client.run(f"curl -sf -X PUT -d '{json.dumps(own)}' {API}/agent/service/register")
    first.wait_until(f"{DIG} own.service.consul | grep . && {DIG} web.service.consul | grep .", 30)
    stolen.put(LEAKED, token(first, "--ttl=never"), mode=0o600)
    follow(first, f"backup {BACKUP}")


def test_a_rotation_survives_kills_and_a_restart_and_no_request_fails(hosts):
    first, second, third, client, other = hosts
    old, old_key, before = stored(first), own_key(first), [processes(host) for host in hosts.each[:4]]
    with load(client, second):
        despite_kills(first)
        said = follow(third, f"{NAME} rotate\n")
        assert "servers: server-2\n" in said
        assert "clients: client web-3\n" in said
        other.run("systemctl restart consul")
        other.wait_until(f"{DIG} web.service.consul | grep .", 30)
        give(second, second, "--server")
        client.put(INPUT, token(first), mode=0o600)
        for moment in ("store, 'replace', 3", "activate, 'reload_consul', 1", "activate, 'reload_consul', 2"):
            done = patched(client, f"from host_program.cluster import store; kill_at({moment})", "join", INPUT)
            assert done.returncode == KILLED, done.output
        give(first, client)
        refused = run(second, "rotate --finish", check=False)
        assert (refused.returncode, "these members need them: web-3;" in refused.stderr) == (1, True), refused.output
        other.run("consul kv put still/valid 1")
        give(first, other)
        despite_kills(second, "--finish")
        newest = follow(second, "rotate --finish").split()[-1]
    assert [processes(host) for host in hosts.each[:4]] == before
    assert own_key(first) != old_key
    assert gossip_keys(hosts) == [{own_key(first)}] * 5
    assert all(secrets(host)["agent.token"] == secrets(first)["agent.token"] for host in hosts)
    assert set(stored(first).values()).isdisjoint(old.values())
    assert_retired(first, old)
    assert newest.startswith(BACKUPS)
    assert second.output(f"tar -xOf {newest} cluster/gossip.key") == own_key(first)
    for host in hosts:
        assert findings(host) == []
        assert "restart consul" not in run(host, "plan").output


def test_a_service_that_registered_itself_still_leaves_dns(hosts):
    first, *_, client, _ = hosts
    client.run(f"curl -sf -X PUT {API}/agent/check/fail/service:own")
    first.wait_until(f"! {DIG} own.service.consul | grep .", 10)
    client.run(f"curl -sf -X PUT {API}/agent/service/deregister/own")
    first.wait_until("! consul catalog services | grep -x own", 10)


def test_an_earlier_join_token_is_refused_at_once_and_not_listed(hosts):
    first, *_, stolen = hosts
    leaked = stolen.file(LEAKED).text
    assert "never" not in run(first, "token --list").stdout
    assert "replaced by a rotation" in join(stolen, leaked, check=False).stderr
    run(stolen, "leave")
    began = time.monotonic()
    assert "replaced by a rotation" in refusal(stolen, leaked)
    assert is_within(time.monotonic() - began, 20)
    stolen.put(LEAKED, token(first), mode=0o600)
    join(stolen, stolen.file(LEAKED).text)


def test_no_rotation_begins_while_a_client_to_be_expelled_would_receive_the_key(hosts):
    first, *_, stolen = hosts
    key = own_key(first)
    assert "is a server and has the CA's key" in run(first, "rotate --expel server-2", check=False).stderr
    assert "has no member web-33" in run(first, "rotate --expel web-33", check=False).stderr
    assert "web-3 would receive the new gossip key" in patched(first, IMPATIENT, "rotate", "--expel", "web-3").stderr
    run(first, "consul force-leave -prune web-3")
    first.wait_until("! consul members | grep web-3", 30)
    assert "removed by force-leave still runs" in patched(first, IMPATIENT, "rotate").stderr
    assert gossip_keys(hosts) == [{key}] * 5
    stolen.run("systemctl stop consul; systemctl start consul")
    first.wait_until("consul members | grep 'web-3 .* alive'", 60)


def test_an_expelled_client_can_do_nothing_and_has_no_new_secret(hosts):
    first, second, third, client, stolen = hosts
    old = stored(stolen)
    route = stolen.output("ip -4 route show default")
    # A thief keeps the agent running, which the package would restart when the servers are reachable again.
    stolen.run(f"systemctl stop {NAME}-watch")
    stolen.run("consul kv put before/expulsion 1 && ip link set eth0 down")
    with load(client, second):
        follow(first, "--expel web-3\n")
        give(first, second, "--server")
        give(first, third, "--server")
        give(first, client)
        follow(first, "rotate --finish")
    stolen.run(f"ip link set eth0 up && ip route replace {route}")
    stolen.wait_until(f"bash -c ': >/dev/tcp/{first.address()}/8300'", 30)
    assert_retired(first, old)
    for command in ("kv get kept/1", "kv put forged 1"):
        assert stolen.run(f"consul {command}", check=False).returncode
    stolen.run(f"consul services register -name=forged; consul join {first.address()}", check=False)
    # Consul writes each key that it receives into its keyring's file, which a restart removes.
    found = stolen.file("/opt/consul/serf/local.keyring").text
    assert own_key(stolen) in found
    assert join(stolen, stolen.file(LEAKED).text, check=False).returncode == 1
    assert "forged" not in first.output("consul catalog services")
    assert "web-3" not in first.output("consul members; consul catalog nodes")
    found += stolen.output(f"cat $(find /opt/consul/serf -name '*.keyring') {DIRECTORY}/* /run/{NAME}/*.d/*")
    assert [name for name, secret in {**stored(first), "key": own_key(first)}.items() if secret in found] == []
    stolen.run(DIE)


def test_an_older_backup_does_not_bring_retired_secrets_back(hosts):
    first, second, *_, client, _ = hosts
    old = {name: first.output(f"tar -xOf {BACKUP} cluster/{name}") for name in ("management.token", "open.token")}
    client.run("consul kv delete -recurse kept/")
    kill(first, "manage, 'call', 2", "restore", BACKUP, "--yes")
    assert "The present ones stay in use" in follow(first, f"restore {BACKUP} --yes")
    assert has_keys(client)
    assert_retired(first, old)
    assert "never" not in run(first, "token --list").stdout
    # Each server has started with the first management token, which a new leader would create again.
    leader = next(host for host in hosts.each[:3] if "leader = true" in as_root(host, "consul info").stdout)
    leader.run("systemctl restart consul")
    second.wait_until(lambda: len(voters(second)) == 3 and has_keys(client), 60)
    assert_retired(second, old)


def test_after_the_loss_of_all_servers_an_older_backup_names_the_key_and_the_command(hosts):
    first, second, heir, client, _ = hosts
    copy_backup(first, heir)
    for server in (first, second, heir):
        server.run(DIE)
    run(heir, "leave --yes")
    patch = "from host_program.cluster import restoration; restoration.CLIENT_SECONDS = 3"
    said = patched(heir, patch, "restore", BACKUP).output
    assert "another gossip key than this backup" in said
    assert f"{NAME} token | ssh root@HOST {NAME} join -" in said
    give(heir, client)
    assert has_keys(client)
    heir.wait_until(f"[ $({DIG} client.node.consul) = {client.address()} ]", 60)
    heir.wait_until(lambda: [each["name"] for each in findings(heir)] == ["servers"], 60)
    (fewer,) = findings(heir)
    assert "had three servers and has 1" in fewer["text"]
    heir.run(fewer["remedy"].partition("to accept fewer: ")[2])
    assert findings(heir) == []
