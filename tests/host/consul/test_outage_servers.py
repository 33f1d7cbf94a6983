"""Real servers with TLS say whether they have a leader, also to a client that has no certificate."""

import contextlib
import json
import subprocess
import time

import pytest

from host_program.consul.admin_agent import free_port
from host_program.consul.config import effective
from host_program.consul.outage import servers
from host_program.consul.rendering import render
from host_program.settings import load_host
from host_program.system.changes import execute
from tests.host.cluster.member_kit import new_host, write
from tests.host.judge import consul_program

LEADING, LEADERLESS, SILENT = "127.0.0.2", "127.0.0.3", "127.0.0.4"


def tls_files(folder, role):
    stem = f"{folder}/dc1-{role}-consul-0"
    return {"ca_file": f"{folder}/consul-agent-ca.pem", "cert_file": f"{stem}.pem", "key_file": f"{stem}-key.pem"}


def make_certificates(folder):
    for words in ("ca create", "cert create -server", "cert create -client"):
        subprocess.run([consul_program(), "tls", *words.split()], cwd=folder, check=True, capture_output=True)
    return folder


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Give the directory of the certificates, and the servers' port."""
    folder, port = make_certificates(tmp_path_factory.mktemp("servers")), free_port(LEADING)
    with contextlib.ExitStack() as stack:
        for address in (LEADING, LEADERLESS):
            off = dict.fromkeys(("http", "dns", "grpc_tls", "serf_wan"), -1)
            document = {
                "server": True,
                "bootstrap": address == LEADING,
                "bind_addr": address,
                "data_dir": f"{folder}/{address}",
                "disable_update_check": True,
                "ports": {**off, "server": port, "serf_lan": free_port(address)},
                "performance": {"raft_multiplier": 1, "rpc_hold_timeout": "100ms"},
                "acl": {"enabled": True, "default_policy": "deny"},
                "auto_encrypt": {"allow_tls": True},
                "tls": {"defaults": {**tls_files(folder, "server"), "verify_incoming": True, "verify_outgoing": True}},
            }
            (folder / f"{address}.json").write_text(json.dumps(document))
            command = [consul_program(), "agent", f"-config-file={folder}/{address}.json"]
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        end = time.monotonic() + 60
        while not servers.probe(
            servers.Access(port, servers.WITHOUT_CERTIFICATE, datacenter="dc1"), LEADING
        ).has_leader:
            assert time.monotonic() < end, "no leader"
            time.sleep(0.2)
        yield folder, port


def found_by(rendered, root, port, document):
    host = new_host(rendered, root, f"RETRY_JOIN='{SILENT} {LEADERLESS} {LEADING}:8301'\n")
    write(host, "/etc/consul.d/own.json", json.dumps({**document, "ports": {"server": port}}))
    assert execute(render.plan(load_host(host.root), mode="now").changes)
    found = servers.survey(host, effective.read(host))
    assert not found.unknown
    return found.leading


def test_a_client_with_a_certificate_finds_the_server_that_has_a_leader(rendered, tmp_path, cluster):
    folder, port = cluster
    document = {"tls": {"defaults": {**tls_files(folder, "client"), "verify_outgoing": True}}}
    assert found_by(rendered, tmp_path, port, document) == [LEADING]


def test_a_client_that_waits_for_its_certificate_does_so_too(rendered, tmp_path, cluster):
    folder, port = cluster
    document = {"auto_encrypt": {"tls": True}, "ca_file": f"{folder}/consul-agent-ca.pem"}
    assert found_by(rendered, tmp_path, port, document) == [LEADING]


def test_a_server_of_another_ca_does_not_count(rendered, tmp_path, cluster):
    document = {"auto_encrypt": {"tls": True}, "ca_file": f"{make_certificates(tmp_path)}/consul-agent-ca.pem"}
    assert found_by(rendered, tmp_path / "host", cluster[1], document) == []


def test_a_client_of_another_datacenter_gets_the_servers_words(cluster):
    access = servers.Access(cluster[1], servers.WITHOUT_CERTIFICATE, datacenter="west" * 10)
    assert "datacenter" in servers.probe(access, LEADING).unknown
