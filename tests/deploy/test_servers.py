"""Scenario: three servers and a client over sudo, from an open cluster to one that denies by default, in this order."""

import json
import re
import shlex
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from consul_docker_host.core.run import Result, run
from consul_docker_host.testbed.consul_binary import VERSION, consul_binary
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import scaled
from host_program.consul import releases
from pyinfra_deploy.clusters.lock import KEY, SECONDS
from pyinfra_deploy.facts import APPLIED
from tests.deploy.kit import NO_ANSWER, USER, Fleet, fleet_of, keyring, of, pids, ready_ssh_image, waves
from tests.support.cluster import API
from tests.support.packages import ADDRESS, NAME

pytestmark = [pytest.mark.long, pytest.mark.sequence]

NAMES = ("server-a", "server-b", "server-c", "client")
SUDO = {"ssh_user": USER, "_sudo": True}
POLICIES = f"/usr/share/{NAME}/policies"
TOKENS = ("agent", "dns", "services")


@pytest.fixture(scope="module")
def fleet(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fleet]:
    """Give three servers and a client, with nothing of ours on them but what it depends on."""
    image = ready_ssh_image(lab, "debian-12")
    with fleet_of(lab, tmp_path_factory.mktemp("servers"), *((name, image) for name in NAMES)) as running:
        yield running


@pytest.fixture(scope="module")
def secrets(fleet: Fleet) -> dict[str, str]:
    """Give the values that no output may show, by name; they come as the scenario goes on."""
    return {}


def keep(fleet: Fleet, name: str, text: str) -> str:
    """Keep a secret beside the inventory and return its path."""
    path = fleet.folder / name
    path.write_text(text)
    path.chmod(0o600)
    return str(path)


def closed(fleet: Fleet) -> dict[str, Any]:
    """Return the data of a cluster with gossip key and TLS, over sudo."""
    return {
        **SUDO,
        "cdh_gossip_key": str(fleet.folder / "gossip.key"),
        "cdh_ca": str(fleet.folder / "ca.pem"),
    }


def own(fleet: Fleet) -> dict[str, dict[str, str]]:
    """Return each host's certificate and key as its data."""
    return {
        host.name.replace("-", "_"): {
            "cdh_cert": str(fleet.folder / f"{host.name}.pem"),
            "cdh_key": str(fleet.folder / f"{host.name}-key.pem"),
        }
        for host in fleet.hosts
    }


def leader(fleet: Fleet) -> Host:
    """Return the server that leads."""
    fleet.server.wait_until(f"curl -sf {API}/status/leader | grep -q :", 60, what="an election under way has ended")
    address = json.loads(fleet.server.output(f"curl -sf {API}/status/leader")).rpartition(":")[0]
    return next(host for host in fleet.servers if fleet.addresses[host.name] == address)


def stops_of_a_leader(fleet: Fleet) -> list[str]:
    """Return the servers that were stopped while they led the cluster, one name for each time.

    A slow machine elects leaders by itself, which is no fault of a deploy.
    """
    stopped = []
    for host in fleet.servers:
        leads = False
        for line in host.output("journalctl -u consul --no-pager --output=cat").splitlines():
            if "cluster leadership acquired" in line:
                leads = True
            elif "cluster leadership lost" in line:
                leads = False
            elif leads and line.startswith("Stopping consul.service"):
                stopped.append(host.name)
                leads = False
    return stopped


def test_a_user_without_root_access_is_refused_at_once(fleet: Fleet) -> None:
    fleet.write({"ssh_user": USER})
    report = fleet.report("deploy")
    for host in fleet.servers:
        found = of(report, host)
        assert (found["state"], found["step"]) == ("failed", "connect"), found
        assert re.fullmatch(r"no root access: commands run as user \d+", found["reason"])
        assert "_sudo = True" in found["remedy"]
    assert report["stopped"].startswith("stopped before the first host: server-a is failed, ")


def test_servers_without_a_cluster_form_it_together_and_the_client_joins(fleet: Fleet, secrets: dict[str, str]) -> None:
    make_secrets(fleet, secrets)
    fleet.write(closed(fleet), **own(fleet))
    result = fleet.inv("deploy")
    assert result.returncode == 0, result.output
    assert waves(result) == ["server-a, server-b, server-c", "client"]
    assert_says_nothing(result, secrets)
    output = fleet.clients[0].output("consul members")
    assert sum(" alive " in line for line in output.splitlines()) == len(fleet.hosts), output
    assert secrets["gossip"] in keyring(fleet.clients[0])


def deploy_without_session(fleet: Fleet, *, then: str = "true") -> Result:
    """Deploy, end the session that holds the lock as soon as it is taken, and run a command on a server.

    A cluster ends it when a server's restart takes longer than some ten seconds.
    """
    with ThreadPoolExecutor(max_workers=1) as pool:
        running = pool.submit(fleet.inv, "deploy")
        fleet.server.wait_until(f"consul kv get {KEY} >/run/holder", 60, what="the lock is taken")
        session = json.loads(fleet.server.output(f"curl -sf {API}/session/list"))[0]
        assert session["TTL"] == f"{SECONDS}s"
        fleet.server.run(f"curl -sf -X PUT {API}/session/destroy/{session['ID']} && {then}")
        return running.result()


def enable_acls_at_once(fleet: Fleet) -> None:
    """Turn ACLs on as the manual says for a Consul that cannot do so one server at a time."""
    for host in fleet.servers:
        host.put("/etc/consul.d/acl.json", '{"acl": {"enabled": true}}')
        host.run("systemctl --no-block restart consul")
    for host in fleet.servers:
        host.wait_until(f"curl -s {API}/acl/policies | grep -q 'lacks permission'", 90, what="ACLs are ready")
        host.wait_until(f"[ $(curl -sf {API}/operator/autopilot/health | jq .FailureTolerance) = 1 ]", 90)


def test_an_existing_cluster_is_rolled_one_by_one_with_its_leader_last(fleet: Fleet) -> None:
    """The lock is acquired again when its session has ended, and released at the end."""
    if not releases.has(VERSION, releases.EARLY_ANONYMOUS):
        enable_acls_at_once(fleet)
    before = stops_of_a_leader(fleet)
    fleet.write({**closed(fleet), "cdh_acl": "allow"}, **own(fleet))
    result = deploy_without_session(fleet)
    assert result.returncode == 0, result.output
    assert json.loads(fleet.server.output(f"curl -sf {API}/session/list")) == []
    told = waves(result)
    assert sorted(told[:3]) == sorted(host.name for host in fleet.servers)
    assert told[3:] == ["client"]
    assert sorted(stops_of_a_leader(fleet)) == sorted([*before, told[2]])


def make_secrets(fleet: Fleet, secrets: dict[str, str]) -> None:
    """Make a gossip key and a certificate for each host, with Consul's own program."""
    consul, pki = str(consul_binary()), fleet.folder / "pki"
    pki.mkdir()
    for name in ("gossip", "another gossip", "a third gossip"):
        secrets[name] = run([consul, "keygen"]).stdout.strip()
    keep(fleet, "gossip.key", secrets["gossip"])
    run([consul, "tls", "ca", "create"], cwd=pki)
    keep(fleet, "ca.pem", (pki / "consul-agent-ca.pem").read_text())
    for host in fleet.hosts:
        kind = "server" if host in fleet.servers else "client"
        run([consul, "tls", "cert", "create", f"-{kind}", "-dc", "dc1"], cwd=pki)
        for suffix in ("", "-key"):
            made = pki / f"dc1-{kind}-consul-0{suffix}.pem"
            keep(fleet, f"{host.name}{suffix}.pem", made.read_text())
            made.unlink()
        secrets[f"key of {host.name}"] = (fleet.folder / f"{host.name}-key.pem").read_text().splitlines()[1]


def test_a_deploy_whose_lock_was_taken_away_stops_before_the_next_wave(fleet: Fleet) -> None:
    fleet.write({**closed(fleet), "cdh_acl": "allow", "cdh_upstreams": ["192.0.2.53"], **NO_ANSWER}, **own(fleet))
    wish = '{"TTL": "300s", "LockDelay": "0s", "Name": "by hand", "Behavior": "delete", "NodeChecks": []}'
    created = f"curl -sf -X PUT -d {shlex.quote(wish)} {API}/session/create"
    acquired = f'curl -sf -X PUT "{API}/kv/{KEY}?acquire=$(cat /run/by-hand)" | grep true'
    result = deploy_without_session(fleet, then=f"{created} | jq -r .ID >/run/by-hand && {acquired}")
    fleet.server.run(f"curl -sf -X PUT {API}/session/destroy/$(cat /run/by-hand)")
    assert result.returncode != 0
    assert f'the lock {KEY} was lost to session "by hand" of node ' in result.stdout, result.output
    assert "not tried" in result.stdout


def test_a_stopped_server_is_repaired_before_any_other_is_changed(fleet: Fleet) -> None:
    away = next(host for host in fleet.servers if host != leader(fleet))
    others = [host for host in fleet.servers if host != away]
    fleet.write({**closed(fleet), "cdh_acl": "allow", "cdh_patience": 5, "cdh_node_name": ""}, **own(fleet))
    away.run("systemctl stop consul")
    before = [pids(host) for host in others]
    result = fleet.inv("deploy")
    assert result.returncode != 0
    assert f"stopped at server {away.name}\n" in result.stdout, result.output
    assert [pids(host) for host in others] == before
    away.run("systemctl start --no-block consul")
    fleet.server.wait_until(f"[ $(curl -sf {API}/status/peers | jq length) = 3 ]", 60, what="three vote")


def test_no_deploy_restarts_a_server_into_files_that_it_refuses(fleet: Fleet) -> None:
    """The server stays in its cluster, and the deploy stops there."""
    data = {**closed(fleet), "cdh_acl": "allow", "cdh_patience": round(scaled(20)), "cdh_host_ip": ""}
    ill = next(host for host in reversed(fleet.servers) if host != leader(fleet))
    named = own(fleet)
    for host in fleet.hosts:
        named[host.name.replace("-", "_")]["cdh_host_ip"] = fleet.addresses[host.name]
    ill.put("/etc/consul.d/wrong.hcl", "no_such_key = 1\n")
    fleet.write(data, **named)
    first = fleet.inv("deploy")
    assert first.returncode != 0
    assert f"stopped at server {ill.name}; " in first.stdout, first.output
    assert "wrong.hcl" in first.stdout
    fleet.server.wait_until(f"[ $(curl -sf {API}/status/peers | jq length) = 3 ]", 60, what="three vote")
    ill.run("rm /etc/consul.d/wrong.hcl")
    last = fleet.inv("deploy")
    assert last.returncode == 0, last.output


def test_another_gossip_key_reaches_every_member(fleet: Fleet, secrets: dict[str, str]) -> None:
    keep(fleet, "gossip.key", secrets["another gossip"])
    fleet.write({**closed(fleet), "cdh_acl": "allow"}, **own(fleet))
    planned = fleet.inv("deploy", "--dry", check=True)
    assert "the cluster's gossip key would be changed first" in planned.stdout
    assert secrets["another gossip"] not in keyring(fleet.server)
    result = fleet.inv("deploy")
    assert_says_nothing(result, secrets)
    assert result.returncode == 0, result.output
    assert "the cluster uses the new gossip key, on all members\n" in result.stdout
    assert len(waves(result)) == len(fleet.hosts)
    for host in fleet.hosts:
        assert host.output("consul members | grep -c ' alive '") == str(len(fleet.hosts))
    listed = keyring(fleet.server)
    assert (secrets["another gossip"] in listed, secrets["gossip"] in listed) == (True, False)


def test_a_key_that_is_taken_from_the_inventory_divides_no_cluster(fleet: Fleet) -> None:
    before = [pids(host) for host in fleet.hosts]
    fleet.write({**closed(fleet), "cdh_acl": "allow", "cdh_gossip_key": ""}, **own(fleet))
    result = fleet.inv("deploy")
    assert result.returncode != 0
    assert "stopped before the first host: gossip is encrypted there" in result.stdout, result.output
    assert [pids(host) for host in fleet.hosts] == before


def test_tokens_are_deployed_to_a_cluster_that_denies_by_default(fleet: Fleet, secrets: dict[str, str]) -> None:
    environment = {"CONSUL_HTTP_ADDR": f"{ADDRESS}:8500"}
    server = fleet.server
    made = server.run(f"{NAME} consul acl bootstrap -format=json", environment=environment).stdout
    secrets["bootstrap"] = json.loads(made)["SecretID"]
    environment["CONSUL_HTTP_TOKEN"] = secrets["bootstrap"]
    data = {**closed(fleet), "cdh_acl": "deny"}
    for name in TOKENS:
        server.run(f"consul acl policy create -name {name} -rules @{POLICIES}/{name}.hcl", environment=environment)
        token = server.run(f"consul acl token create -format=json -policy-name {name}", environment=environment).stdout
        secrets[name] = json.loads(token)["SecretID"]
        data[f"cdh_{name}_token"] = keep(fleet, f"{name}.token", secrets[name])
    if not releases.has(VERSION, releases.DNS_TOKEN):
        # The remedy of `check` for a Consul that answers DNS queries without that token.
        server.run("consul acl token update -id anonymous -policy-name dns", environment=environment)
    fleet.write(data, **own(fleet))
    # In the middle of it the agents lose the right to give the lock back; the operator's own token keeps it.
    result = fleet.inv("deploy", environment={"CONSUL_HTTP_TOKEN": secrets["bootstrap"]})
    assert result.returncode == 0, result.output
    assert "could not be released" not in result.stdout
    assert_says_nothing(result, secrets)
    refused = server.run(f"curl -s -o /dev/null -w '%{{http_code}}' -X PUT {API}/kv/x", check=False).stdout
    assert refused == "403"


def test_a_refused_lock_is_reported_and_an_operators_token_acquires_it(fleet: Fleet, secrets: dict[str, str]) -> None:
    fleet.hosts[-1].run(["rm", APPLIED])
    without = fleet.inv("deploy", check=True)
    assert "running without the lock that prevents concurrent deploys: " in without.stdout
    assert "Permission denied" in without.stdout
    keep(fleet, "gossip.key", secrets["a third gossip"])
    refused = fleet.inv("deploy")
    assert refused.returncode != 0
    output = "stopped before the first host: the cluster did not accept the new gossip key: "
    assert output in refused.stdout, refused.output
    assert "lacks permission 'keyring:write'" in refused.stdout
    with_token = fleet.inv("deploy", check=True, environment={"CONSUL_HTTP_TOKEN": secrets["bootstrap"]})
    assert "without the lock" not in with_token.stdout
    assert "the cluster uses the new gossip key, on all members\n" in with_token.stdout
    assert_says_nothing(with_token, secrets)
    for host in fleet.hosts:
        host.put("/root/patterns", "\n".join(secrets.values()) + "\n", mode=0o600)
        assert host.output("journalctl --no-pager --all | grep -cF -f /root/patterns || :") == "0"
        host.run("rm /root/patterns")


def assert_says_nothing(result: Result, secrets: dict[str, str]) -> None:
    """See to it that no secret is in what a task printed."""
    assert not [name for name, value in secrets.items() if value in result.output]
