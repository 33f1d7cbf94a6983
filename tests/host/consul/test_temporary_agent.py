"""A temporary agent whose port is taken between its choice and the agent's start, with the real Consul."""

import contextlib
import json
import socket
import subprocess
import tempfile
import uuid
from pathlib import Path

import pytest

from host_program.cluster import acl, fetch
from host_program.cluster.join_token import JoinToken
from host_program.consul import admin_agent, api
from host_program.consul.admin_agent import free_port
from host_program.consul.rendering import autojoin
from host_program.system.output import Failure
from host_program.system.process import wait_until
from tests.host.cluster.member_kit import GOSSIP_KEY, new_host
from tests.host.judge import consul_program

pytestmark = [pytest.mark.slow, pytest.mark.needs("consul")]

SERVER, OWN = "127.0.0.2", "127.0.0.1"
SECRET, FILES = str(uuid.uuid4()), dict.fromkeys(acl.MEMBER_FILES, "secret")
PROTOCOLS = pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM], ids=["tcp", "udp"])


@pytest.fixture
def host(rendered, monkeypatch):
    # The path of a Unix socket has at most 107 characters.
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "consul").symlink_to(consul_program())
        monkeypatch.setenv("PATH", f"{folder}:/usr/bin:/bin")
        yield new_host(rendered, Path(folder, "root"))


@pytest.fixture
def take(monkeypatch):
    """Give a function that lets another socket take the next ports that are chosen; it returns all chosen ports."""

    def take(kind, count):
        chosen = []

        def choose(address):
            chosen.append(free_port(address))
            if len(chosen) <= count:
                stack.enter_context(socket.socket(type=kind)).bind((address, chosen[-1]))
            return chosen[-1]

        monkeypatch.setattr(admin_agent, "free_port", choose)
        return chosen

    with contextlib.ExitStack() as stack:
        yield take


@pytest.fixture
def token(host, monkeypatch):
    """Give the join token of a server with TLS and ACLs."""
    folder, (port, gossip) = Path(host.root).parent, (free_port(SERVER) for _ in range(2))
    for words in ("ca create", "cert create -server"):
        subprocess.run([consul_program(), "tls", *words.split()], cwd=folder, check=True, capture_output=True)
    ca, stem = folder / "consul-agent-ca.pem", f"{folder}/dc1-server-consul-0"
    document = admin_agent.isolated(str(folder), gossip) | {
        "node_name": "the-server",
        "server": True,
        "bootstrap": True,
        "bind_addr": SERVER,
        "encrypt": GOSSIP_KEY,
        "performance": {"raft_multiplier": 1},
        "acl": {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": SECRET}},
        "auto_encrypt": {"allow_tls": True},
        "tls": {"defaults": {"ca_file": str(ca), "cert_file": f"{stem}.pem", "key_file": f"{stem}-key.pem"}},
    }
    document["ports"].update(server=port, serf_wan=-1, grpc_tls=-1)
    monkeypatch.setattr(fetch, "_reachable", lambda *_: ([SERVER], OWN))

    def has_stored():
        options = {"method": "PUT", "content": json.dumps(FILES).encode(), "token": SECRET, "at": f"{folder}/http.sock"}
        return api.fetch(host, f"kv/{acl.MEMBER_SECRETS}", **options)[0] == api.OK

    with admin_agent.started(host, str(folder), document):
        assert wait_until(has_stored, 60)
        yield JoinToken(
            "client", "dc1", "consul", f"{port} {gossip} 0", [SERVER], ca.read_text(), GOSSIP_KEY, SECRET, 0
        )


@PROTOCOLS
def test_join_tries_another_port(host, token, take, kind):
    chosen = take(kind, 1)
    with fetch.fetched(host, token) as files:
        assert files == FILES
    assert len(chosen) == 2


def test_join_names_the_cause_if_every_port_is_taken(host, token, take):
    chosen = take(socket.SOCK_STREAM, 99)
    with pytest.raises(Failure, match="address already in use") as raised, fetch.fetched(host, token):
        pass
    assert (str(chosen[-1]) in str(raised.value), "the servers" in str(raised.value)) == (True, False)


@PROTOCOLS
def test_the_agent_that_asks_the_cloud_tries_another_port(host, take, kind):
    take(kind, 1)
    assert autojoin._ask_cloud([SERVER], f"{Path(host.root).parent}/cloud") == [SERVER]


def test_an_agent_that_has_run_is_not_started_again(host, take):
    chosen, folder = take(socket.SOCK_STREAM, 0), str(Path(host.root).parent)
    document = admin_agent.isolated(folder, free_port(OWN)) | {"bind_addr": OWN, "retry_interval": "1s", "retry_max": 2}
    document["retry_join"] = [f"{SERVER}:{free_port(SERVER)}"]
    with (
        admin_agent.started(host, folder, document) as agent,
        pytest.raises(Failure, match="did not reach the cluster"),
    ):
        agent.wait_for_cluster(host)
    assert chosen == []
