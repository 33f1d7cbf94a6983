"""The program goes by what the agent runs with, also after a reload; a form that nobody knows is unknown."""

import json

import pytest

from host_program import restarts, state
from host_program.cli import config as config_command
from host_program.consul import access, api, running, version
from host_program.consul.config import effective
from host_program.consul.restarting import catching_up, turn
from host_program.settings import load_host
from tests.host.cluster.member_kit import COMMAND, new_host, write
from tests.host.faults_cluster import described
from tests.host.healthy import in_process
from tests.host.layouts import VENDOR, unit
from tests.host.network import completed

SITE = "/etc/consul.d/site.json"
EDITED = {
    "node_name": "new",
    "server": False,
    "bind_addr": "10.0.0.5",
    "acl": {"enabled": True, "default_policy": "deny"},
    "limits": {"rpc_handshake_timeout": "0s"},
    "http_config": {"block_endpoints": list(access.BLOCKED)},
}
# AgentSelf() fills both Config and DebugConfig from the files of the last reload.
RELOADED = {
    "Config": {"NodeName": "new", "Server": False, "Version": "2.0.4"},
    "Member": {"Name": "old", "Addr": "10.0.0.5", "Tags": {"role": "consul", "dc": "dc1"}},
    "DebugConfig": {
        "NodeName": "new",
        "ServerMode": False,
        "BindAddr": "10.0.0.5",
        "ACLsEnabled": True,
        "ACLResolverSettings": {"ACLDefaultPolicy": "deny"},
        "RPCHandshakeTimeout": "0s",
        "HTTPBlockEndpoints": list(access.BLOCKED),
    },
}


@pytest.fixture
def started(rendered, tmp_path):
    host = write(new_host(rendered, tmp_path), SITE, '{"node_name": "old", "server": true}')
    restarts.record(host, restarts.consul(host))
    running.record(host, effective.read(host).config)
    return host


def ask(host, monkeypatch, **more):
    body = json.dumps(completed(RELOADED) | more).encode()
    monkeypatch.setattr(api, "fetch", lambda *_, **__: (api.OK, body))
    return api.ask(host, "agent/self")


@pytest.mark.parametrize("is_existing", [False, True])
def test_a_reload_does_not_hide_what_the_agent_runs_with(started, monkeypatch, is_existing):
    if is_existing:
        write(started, state.EXISTING_CONSUL, "")
        restarts.record(started, restarts.consul(started))
    config = effective.read(write(started, SITE, json.dumps(EDITED)))
    itself = ask(started, monkeypatch)
    assert access.given_away(itself) == list(access.WORST.values())
    assert version.loses_writes("2.0.4", itself.text("DebugConfig", "RPCHandshakeTimeout"))
    assert itself.text("DebugConfig", "BindAddr") == effective.DEFAULTS["bind_addr"]
    assert turn.changes_acls(itself, config.config)
    shown = {each.key: each.running for each in config_command.collect(started, config, itself.pick("DebugConfig"))}
    assert (shown["node_name"], shown["server"]) == ("old", True)
    assert (itself.text("Config", "NodeName"), itself.pick("Config", "Server")) == ("old", True)
    assert running.unknown(itself.value) == []


def test_another_edit_leaves_a_server_its_lock(started, monkeypatch):
    config = effective.read(write(started, SITE, json.dumps(EDITED))).config
    running.record(started, config)
    write(started, "/etc/consul.d/log.json", '{"log_level": "debug"}')
    assert not turn.changes_acls(ask(started, monkeypatch), config)


def test_after_a_start_by_an_earlier_release_an_edit_makes_the_settings_unknown(started, monkeypatch):
    state.CONSUL_SETTINGS.remove(started)
    assert running.unknown(ask(started, monkeypatch).value) == []
    config = effective.read(write(started, SITE, json.dumps(EDITED))).config
    itself = ask(started, monkeypatch)
    assert {"DebugConfig.HTTPBlockEndpoints", "DebugConfig.ACLsEnabled"} <= set(running.unknown(itself.value))
    assert turn.changes_acls(itself, config)


def test_a_start_records_its_settings(host):
    host.write(VENDOR, unit(COMMAND))
    host.script("render", "consul")
    assert json.loads(state.CONSUL_SETTINGS.read(load_host(str(host.root))))[access.LIST] == list(access.BLOCKED)


@pytest.mark.parametrize(
    ("stats", "is_ready"),
    [
        ({"raft": {"last_log_index": "7", "applied_index": "7", "fsm_pending": "0"}}, True),
        ({"raft": {"last_log_index": "7", "applied_index": "6", "fsm_pending": "0"}}, False),
        ({"raft": {"last_log_index": "n/a", "applied_index": "n/a", "fsm_pending": "0"}}, False),
        ({"raft": {"last_log_index": "7", "applied_index": "7"}}, False),
        ({}, False),
    ],
)
def test_queries_are_held_back_unless_a_server_says_that_it_has_caught_up(started, monkeypatch, stats, is_ready):
    assert catching_up.is_ready(ask(started, monkeypatch, Stats=stats)) is is_ready


@pytest.mark.parametrize(
    ("fields", "name"),
    [
        ({"DebugConfig": {"HTTPBlockEndpoints": {"paths": []}}}, "DebugConfig.HTTPBlockEndpoints"),
        ({"DebugConfig": {"ACLsEnabled": None}}, "DebugConfig.ACLsEnabled"),
        ({"Stats": {"serf_lan": {"encrypted": "aes"}}}, "Stats.serf_lan.encrypted"),
        ({"Stats": {"raft": {"latest_configuration": "[voter a]"}}}, "Stats.raft.latest_configuration"),
    ],
)
def test_check_names_a_field_of_an_unknown_form(healthy, monkeypatch, capsys, fields, name):
    healthy.set_answer(*described(**fields))
    report = json.loads(in_process(healthy, monkeypatch, capsys)("check", "--json", code=1))
    assert [name in line["text"] for line in report["links"] if line["state"] != "ok"] == [True]
