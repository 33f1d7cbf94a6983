"""`consul-docker-host consul` on a host of `init` or `join`: which token, unit or agent carries out a command."""

import os

import pytest

from host_program.consul import admin_agent, api
from host_program.consul.admin import command
from host_program.settings import load_host, membership

PLACE = ("169.254.1.1", 8500)


def member(host, role):
    host.write(f"{membership.DIRECTORY[1:]}/{membership.RECORD}", membership.Member(role, "dc1").record)
    for name in ("agent", "services", *(["management"] if role == "server" else [])):
        host.write(f"{membership.DIRECTORY[1:]}/{name}.token", f"of-{name}\n").chmod(0o600)
    return load_host(str(host.root))


@pytest.mark.parametrize(
    ("role", "line", "done"),
    [
        ("server", "reload", "consul of-management"),
        ("server", "maint -enable", "consul of-management"),
        ("server", "kv get -token=own a", "consul own"),
        ("client", "reload", "unit"),
        ("client", "reload -token=own", "consul own"),
        ("client", "monitor", "consul "),
        ("client", "kv get a", "consul "),
        ("client", "maint -enable", "consul of-agent"),
        ("client", "maint -enable -service=web", "consul of-services"),
    ],
)
def test_root_gets_the_token_that_the_host_has_or_else_the_unit(host, monkeypatch, role, line, done):
    monkeypatch.setattr(os, "environ", {"PATH": os.environ["PATH"]})
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(api, "find", lambda _: PLACE)
    monkeypatch.setattr(api, "ask", lambda *_, **__: api.Answer(200, {"DebugConfig": {"HTTPBlockEndpoints": []}}))
    monkeypatch.setattr(command, "run_refused", lambda *_: "unit")
    monkeypatch.setattr(
        admin_agent, "pass_through", lambda *_, environment: f"consul {environment.get('CONSUL_HTTP_TOKEN', '')}"
    )
    assert command.main(member(host, role), line.split()) == done


def test_a_second_agent_with_auto_encrypt_asks_the_live_servers(host, monkeypatch):
    host.write("etc/consul.d/site.json", '{"auto_encrypt": {"tls": true}, "ports": {"server": 9300}}')
    server = {"role": "consul", "port": "9300"}
    members = [
        {"Addr": "10.0.0.1", "Port": 8301, "Status": 4, "Tags": server},
        {"Addr": "10.0.0.2", "Port": 8301, "Status": 1, "Tags": server},
        {"Addr": "10.0.0.3", "Port": 8301, "Status": 1, "Tags": {"role": "node"}},
    ]
    monkeypatch.setattr(api, "ask", lambda *_, **__: api.Answer(200, members))
    monkeypatch.setattr(admin_agent, "gossip_addresses", lambda *_: ("127.0.0.1", "127.0.0.1:8301"))
    found = load_host(str(host.root))
    made = admin_agent.configuration(found, "/run/x")
    assert (made["retry_join"], made["ports"]["server"]) == (["127.0.0.1:8301", "10.0.0.2:8301"], 9300)
