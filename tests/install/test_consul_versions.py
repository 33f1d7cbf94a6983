"""Scenario: a cluster of `init` whose client has another Consul than its server, and whose policies are of 0.2.0."""

import json
import time

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul_binary import VERSION
from tests.support.members import DIRECTORY, as_root, findings, fresh_hosts, init, join, token
from tests.support.packages import ADDRESS, NAME

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

POLICY = f"usr/share/{NAME}/policies/agent.hcl"
UPKEEP = f"{NAME}-upkeep.service"
SERIES, _, PATCH = VERSION.rpartition(".")
LATER = f"{SERIES}.{'9' * len(PATCH)}"
# The program keeps its length, and so it still runs.
RELABEL = f"""
from pathlib import Path
Path("/usr/bin/consul.new").write_bytes(Path("/usr/bin/consul").read_bytes().replace(b"{VERSION}", b"{LATER}"))
"""


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "server", "client") as made:
        yield made


def test_init_refuses_an_old_consul_at_once(hosts):
    server = hosts[0]
    process = server.output("systemctl show -p MainPID consul")
    server.put("/root/old/consul", "#!/bin/sh\necho 'Consul v1.13.9'\n")
    server.run("chmod +x /root/old/consul; mount --bind /root/old/consul /usr/bin/consul")
    refused = server.run([NAME, "init"], check=False)
    server.run("umount /usr/bin/consul")
    assert (refused.returncode, "Consul 1.13 is not supported" in refused.stderr) == (1, True), refused.output
    assert server.output("systemctl show -p MainPID consul") == process
    server.run(f"test ! -e {DIRECTORY}")


def test_join_check_and_status_name_a_newer_client(hosts):
    server, client = hosts
    init(server)
    client.run(["python3", "-c", RELABEL])
    client.run("chmod +x /usr/bin/consul.new; mv /usr/bin/consul.new /usr/bin/consul")
    text = f"the client client ({LATER}) has a newer Consul than the server server ({VERSION})"
    assert text in join(client, token(server)).output
    for host in hosts:
        host.wait_until(lambda host=host: text in host.run([NAME, "check"], check=False).stdout, 30)
        assert f"mixed: {VERSION} on 1 server, {LATER} on 1 client" in host.output([NAME, "status"])


def test_a_client_writes_again_after_ten_idle_seconds(hosts):
    """Servers of Consul 2.0.4 close an idle stream, and a write is not repeated (hashicorp/consul#23923)."""
    write = f"curl --silent --show-error -X PUT -d 1 http://{ADDRESS}:8500/v1/kv/idle"
    assert hosts[1].output(write) == "true"
    time.sleep(10)
    assert hosts[1].output(write) == "true"


def rules_after_upkeep(server, rules):
    server.put("/root/rules.hcl", rules)
    as_root(server, f"consul acl policy update -name {NAME}-agent -rules @/root/rules.hcl")
    # A start would join a run of the timer that has read the policy already.
    server.run(f"systemctl restart {UPKEEP}")
    return json.loads(as_root(server, f"consul acl policy read -format json -name {NAME}-agent").stdout)["Rules"]


def test_a_changed_policy_reaches_the_cluster_unless_its_administrator_has_edited_it(hosts):
    server, client = hosts
    released = (ROOT / "tests/released/samples/a5ff597/agent.hcl").read_text()
    header = f'"X-Consul-Token: $(cat {DIRECTORY}/agent.token)"'
    reads = f"echo {header} | curl -sf -H @- http://{ADDRESS}:8500/v1/operator/raft/configuration"
    edited = f'{released}key "ours" {{ policy = "read" }}\n'
    assert rules_after_upkeep(server, edited) == edited
    client.wait_until(f"! {reads}", 60)
    assert rules_after_upkeep(server, released) == server.file(f"/{POLICY}").text
    assert "it now has operator:read" in server.output(f"journalctl -u {UPKEEP}")
    client.wait_until(reads, 60)
    assert findings(client) == []
