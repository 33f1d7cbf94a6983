"""Real agents have the undocumented fields, files and behaviours of docs/dev/consul-internals.md."""

import contextlib
import io
import json
import os
import signal
import subprocess
import time
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest

from consul_docker_host.testbed.speed import scaled
from host_program import restarts
from host_program.cli import config as config_command
from host_program.cluster import acl, retirement, snapshot
from host_program.consul import access, disposable, mixed, quorum, running
from host_program.consul.admin import maintenance
from host_program.consul.admin_agent import free_port
from host_program.consul.api import Client
from host_program.consul.config import effective
from host_program.consul.restarting import catching_up
from host_program.consul.stored import data
from host_program.containers.registrar import last_boot
from host_program.health.probes import servers
from host_program.system import dns_client
from tests.host.cluster.member_kit import GOSSIP_KEY, new_host, write
from tests.host.judge import consul_program

ADDRESS, DATA, TOKEN = "127.0.0.1", "/opt/consul", str(uuid.uuid4())
SITE = "/etc/consul.d/site.json"


def wait_for(is_done, what):
    end = time.monotonic() + scaled(30)
    while not is_done():
        assert time.monotonic() < end, what
        time.sleep(0.1)


@contextlib.contextmanager
def agent(host, name, **more):
    """Run an agent on the loopback interface, with the host's files."""
    ports = {key: free_port(ADDRESS) for key in ("http", "dns", "server", "serf_lan")}
    document = {
        "node_name": name,
        "bind_addr": ADDRESS,
        "data_dir": host.path(DATA),
        "disable_update_check": True,
        "encrypt": GOSSIP_KEY,
        "ports": {**dict.fromkeys(("grpc_tls", "serf_wan"), -1), **ports},
        "performance": {"raft_multiplier": 1, "leave_drain_time": "1ms"},
        "acl": {"enabled": True, "default_policy": "allow", "tokens": {"initial_management": TOKEN}},
        **more,
    }
    write(host, SITE, json.dumps(document))
    restarts.record(host, restarts.consul(host))
    running.record(host, effective.read(host).config)
    client = Client(host, (ADDRESS, ports["http"]), TOKEN)
    argv = [consul_program(), "agent", f"-config-file={host.path(SITE)}"]
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL) as process:
        try:
            wait_for(lambda: client.ask("acl/token/self").is_ok, f"{name} has no leader")
            gossip = f"{ADDRESS}:{ports['serf_lan']}"
            yield SimpleNamespace(host=host, api=client, process=process, document=document, gossip=gossip)
        finally:
            process.kill()


def reload(started, **more):
    mark = uuid.uuid4().hex
    write(started.host, SITE, json.dumps({**started.document, **more, "node_meta": {"reload": mark}}))
    started.process.send_signal(signal.SIGHUP)
    wait_for(lambda: started.api.ask("agent/self").text("Meta", "reload") == mark, "no reload")
    # Consul reloads one at a time, so the first is complete after this one.
    started.api.call("PUT", "agent/reload")


def member(server, name):
    return next((each for each in server.api.items("agent/members") if each["Name"] == name), {})


@pytest.fixture(scope="module")
def server(rendered, tmp_path_factory):
    with agent(new_host(rendered, tmp_path_factory.mktemp("server")), "server", server=True, bootstrap=True) as started:
        yield started


@pytest.fixture
def join(rendered, tmp_path, server):
    """Give what runs a client on a new disk."""
    return lambda name, **more: agent(
        new_host(rendered, tmp_path / uuid.uuid4().hex), name, retry_join=[server.gossip], **more
    )


def test_every_field_that_the_program_reads_has_its_form(server, join):
    with join("fields", **{disposable.SETTING: disposable.TIMEOUT}) as client:
        for each in (server, client):
            itself = each.api.ask("agent/self")
            assert running.unknown(itself.value) == []
            debug = itself.pick("DebugConfig")
            names = {*config_command.AGENT_NAMES.values(), *running.AT_START.values()}
            assert {name.partition(".")[0] for name in names} <= debug.keys()
            assert running.ROLES[itself.text("Member", "Tags", "role")] is (each is server)
            assert itself.text("Member", "Tags", "id") == itself.text("Config", "NodeID")
            assert itself.text("Member", "Tags", "dc") == "dc1"
            wait_for(lambda each=each: catching_up.is_ready(each.api.ask("agent/self")), "not caught up")
        assert [disposable.is_marked(member(server, name)) for name in ("server", "fields")] == [False, True]
        peers, members = server.api.items("status/peers"), server.api.items("agent/members")
        assert [quorum.raft_address(member(server, "server"))] == peers
        assert {"server", "fields"} <= {each.name for each in mixed.agents(members)}
        assert servers.compare(peers, members, server.api.ask("agent/self")).voters == 1


def test_a_reload_does_not_change_what_the_agent_is_known_to_run_with(join):
    with join("reloaded") as client:
        before = client.api.ask("agent/self")
        edited = {"http_config": {"block_endpoints": list(access.BLOCKED)}, "limits": {"rpc_handshake_timeout": "0s"}}
        reload(client, node_name="other", acl={"enabled": True, "default_policy": "deny"}, **edited)
        after = client.api.ask("agent/self")
        assert client.api.ask("config/service-defaults").is_ok
        assert after.pick("Config") == before.pick("Config")
        for field in (each.split(".") for each in running.AT_START.values()):
            assert after.pick("DebugConfig", *field) == before.pick("DebugConfig", *field), field


def test_the_data_directory_has_the_files_that_the_program_reads(server, join):
    with join("files") as client:
        host = client.host
        old, new = (server.api.call("PUT", "acl/token", {})["SecretID"] for _ in range(2))
        service = {"Name": "web", "Meta": {"docker-container": "0a1b"}, "Check": {"TTL": "1h"}}
        client.api._replace(token=old).call("PUT", "agent/service/register", service)
        assert data.replace_tokens(host, DATA, {old: new}) == []
        assert [token for _, token in data.registered_tokens(host, DATA)] == [new, new]
        assert Path(host.path(f"{DATA}/{data.NODE_ID}")).read_text() == member(server, "files")["Tags"]["id"]
        assert json.loads(Path(host.path(f"{DATA}/{data.LAN_KEYRING}")).read_text()) == [GOSSIP_KEY]
        last_boot.discard(host, DATA)
        reload(client)
        assert (client.api.ask("agent/services").value, client.api.ask("agent/checks").value) == ({}, {})
    for each in (server, client):
        assert data.find_unknown_formats(each.host, DATA) == []
        assert {path.name for path in Path(each.host.path(DATA)).iterdir()} <= set(retirement.DATA)
        assert data.was_server(each.host, DATA) is (each is server)


def test_serf_stores_the_members(join):
    with join("stored", skip_leave_on_interrupt=True) as client:
        client.process.send_signal(signal.SIGINT)
        client.process.wait(scaled(30))
    assert {"server", "stored"} <= data.members(client.host, DATA)
    assert data.find_unknown_formats(client.host, DATA) == []


def test_the_catalog_finds_a_node_by_its_id(server):
    path = f"catalog/node/{server.api.ask('agent/self').text('Config', 'NodeID')}?stale"
    wait_for(lambda: server.api.ask(path).text("Node", "Node") == "server", "not found")


def test_maintenance_is_known_by_the_ids_of_its_checks(server):
    server.api.call("PUT", "agent/service/register", {"Name": "drained"})
    for service in ("", "drained"):
        maintenance.switch(server.host, server.api.place, service, is_on=True)
    found = maintenance.read(server.host, server.api.place)
    for service in ("", "drained"):
        maintenance.switch(server.host, server.api.place, service, is_on=False)
    assert [(each.service, each.is_ours) for each in found] == [("", True), ("drained", True)]


@pytest.mark.slow
def test_an_agent_takes_the_name_of_a_member_that_has_left(rendered, tmp_path):
    # Gossip announces a leave only four times. In the shared cluster, all four may go to other tests' killed agents.
    with agent(new_host(rendered, tmp_path / "server"), "server", server=True, bootstrap=True) as server:
        joining = {"retry_join": [server.gossip]}
        with agent(new_host(rendered, tmp_path / "old"), "departed", **joining) as client:
            client.api.call("PUT", "agent/leave")
        # While it is still leaving, its name is not free.
        wait_for(lambda: member(server, "departed")["Status"] == 3, "it has not left")
        joining[disposable.SETTING] = disposable.TEMPORARY_TIMEOUT
        with agent(new_host(rendered, tmp_path / "new"), "departed", **joining):
            wait_for(lambda: disposable.is_marked(member(server, "departed")), "the name is not taken")


@pytest.mark.slow
def test_the_leader_gives_a_snapshot_right_after_a_server_was_removed(rendered, tmp_path):
    # Nothing else writes to Raft's log, and the second server never gets a vote.
    quiet = {"server": True, "disable_coordinates": True, "autopilot": {"server_stabilization_time": "1h"}}
    with (
        agent(new_host(rendered, tmp_path / "leader"), "leader", bootstrap=True, **quiet) as leader,
        agent(new_host(rendered, tmp_path / "second"), "second", retry_join=[leader.gossip], **quiet),
    ):
        wait_for(lambda: len(leader.api.items("catalog/service/consul")) == 2, "not in the catalog")
        leader.api.call("DELETE", f"operator/raft/peer?id={member(leader, 'second')['Tags']['id']}")
        file = io.BytesIO()
        snapshot.download(leader.api, file, is_stale=False)
    file.seek(0)
    snapshot.verify(file)


def test_a_reload_switches_the_dns_cache_off(server, join):
    def resolves_without_server():
        server.process.send_signal(signal.SIGSTOP)
        try:
            # On a busy machine, a thread may answer before the signal has stopped it.
            os.waitid(os.P_PID, server.process.pid, os.WSTOPPED)
            return resolves()
        finally:
            server.process.send_signal(signal.SIGCONT)

    def resolves():
        reply = dns_client.resolve(ADDRESS, client.document["ports"]["dns"], "consul.service.consul")
        return bool(reply and reply.is_known)

    with join("cached", dns_config={"use_cache": True}) as client:
        wait_for(lambda: resolves() and resolves_without_server(), "the cache does not answer")
        reload(client, dns_config={"use_cache": False})
        wait_for(resolves, "the server does not answer")
        assert not resolves_without_server()


def test_the_management_token_has_a_known_description(server):
    assert server.api.ask("acl/token/self").text("Description") in acl.MANAGEMENT
