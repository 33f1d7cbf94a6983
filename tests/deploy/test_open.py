"""Scenario: a server that ran Consul before, without a gossip key, and a deploy that must not divide its cluster."""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.lab import Lab
from tests.deploy.kit import Fleet, fleet_of, pids, ready_ssh_image, trouble
from tests.support.packages import ADDRESS

pytestmark = [pytest.mark.long, pytest.mark.sequence]

SITE = """
server = true
bootstrap_expect = 1
node_name = "theirs"
data_dir = "/opt/consul"
bind_addr = "{address}"
retry_join = ["{address}"]
"""


@pytest.fixture(scope="module")
def fleet(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fleet]:
    """Give a server whose administrator has set Consul up, and a client with nothing of ours."""
    image = ready_ssh_image(lab, "debian-12")
    with fleet_of(lab, tmp_path_factory.mktemp("open"), ("server", image), ("client", image)) as running:
        server = running.server
        server.put("/etc/consul.d/consul.hcl", SITE.format(address=server.address()))
        server.run("systemctl enable --now consul")
        server.wait_until("consul kv put before kept", 60, what="the server leads")
        yield running


def test_an_unencrypted_cluster_gets_no_gossip_key_and_keeps_its_server(fleet: Fleet) -> None:
    fleet.write()
    refused = fleet.report("deploy")
    assert "client: a new host joins no cluster without a gossip key" in refused["stopped"], trouble(refused)
    assert "gossip is not encrypted; no key is made, because server runs Consul" in refused["messages"]
    assert not fleet.clients[0].file("/usr/bin/consul-docker-host").exists
    fleet.write({"cdh_open_gossip": True})
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    assert not (fleet.folder / "gossip-keys").exists()
    members = fleet.clients[0].output("consul members")
    assert members.count(" alive ") == 2, members
    assert "theirs" in members
    assert fleet.server.output(f"consul kv get -http-addr=http://{ADDRESS}:8500 before") == "kept"


def test_a_gossip_key_in_the_inventory_does_not_split_an_unencrypted_cluster(fleet: Fleet) -> None:
    path = fleet.folder / "gossip.key"
    path.write_text(fleet.server.output("consul keygen"))
    path.chmod(0o600)
    before = [pids(host) for host in fleet.hosts]
    fleet.write({"cdh_gossip_key": str(path)})
    report = fleet.report("deploy")
    assert report["stopped"].startswith("stopped before the first host: gossip is not encrypted there"), trouble(report)
    assert "encrypt_verify_incoming = false" in report["stopped"]
    assert [pids(host) for host in fleet.hosts] == before


def test_a_cluster_that_is_meant_to_be_unencrypted_gets_no_warning(fleet: Fleet) -> None:
    fleet.write({"cdh_open_gossip": True})
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    assert not [message for message in report["messages"] if "gossip" in message], report["messages"]
