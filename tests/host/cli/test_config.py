"""The effective settings, each with its source; secrets by their names alone."""

import json
from collections.abc import Callable
from typing import Any

import jsonschema
import pytest

from tests.host.conftest import COMMAND, REPOSITORY
from tests.host.healthy import HealthyHost, in_process
from tests.host.layouts import UNIT, unit

SCHEMA = json.loads((REPOSITORY / "docs/schemas/config.schema.json").read_text())
LAYERS = (
    "-config-dir=/run/consul-docker-host/base.d -config-dir=/etc/consul.d -config-dir=/run/consul-docker-host/consul.d"
)
SITE = """datacenter = "eu-1"
server = true
encrypt = "gossip-secret"
acl { tokens { agent = "token-secret" } }
retry_join = ["provider=aws tag_key=x secret_access_key=cloud-secret"]
client_addr = "0.0.0.0"
"""
Report = Callable[..., dict[str, Any]]


@pytest.fixture
def existing(healthy: HealthyHost) -> HealthyHost:
    """Give a host whose administrator configured Consul, with our directories around theirs."""
    host = healthy.host
    for path in (host.root / "etc/consul.d").glob("*"):
        path.unlink()
    (host.root / "usr/lib/systemd/system/consul.service.d/50-consul-docker-host.conf").unlink()
    host.write(UNIT, unit(f"/usr/bin/consul agent {LAYERS} -dns-port=8653 -encrypt=flag-secret"))
    host.write("etc/consul.d/site.hcl", SITE)
    host.write(
        "run/consul-docker-host/base.d/agent.json", '{"datacenter": "dc1", "log_level": "WARN", "domain": "consul"}'
    )
    host.write("run/consul-docker-host/consul.d/host.json", '{"node_name": "web-1", "retry_join": ["10.0.0.9"]}')
    host.write("run/consul-docker-host/consul.d/listeners.json", '{"client_addr": "0.0.0.0 169.254.1.1"}')
    host.configure("# mine\nNODE_NAME=web-1\nRETRY_JOIN=10.0.0.9\nUPSTREAMS=192.0.2.1\n")
    healthy.set_answer("agent.self", "")
    return healthy


@pytest.fixture
def report(existing: HealthyHost, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Report:
    command = in_process(existing, monkeypatch, capsys)

    def run() -> dict[str, Any]:
        found: dict[str, Any] = json.loads(command("config", "--json"))
        jsonschema.validate(found, SCHEMA)
        return found

    return run


def by_key(found: dict[str, Any]) -> dict[str, tuple[Any, str]]:
    return {each["key"]: (each["value"], each["source"]) for each in found["settings"]}


def test_each_value_has_its_source(report: Report) -> None:
    found = report()
    settings = by_key(found)
    assert settings["datacenter"] == ("eu-1", "/etc/consul.d/site.hcl:1")
    assert settings["log_level"] == ("WARN", "built in")
    assert settings["node_name"] == ("web-1", "/etc/default/consul-docker-host:2")
    assert settings["ports.dns"] == (8653, "-dns-port of consul.service")
    assert settings["client_addr"] == ("0.0.0.0 169.254.1.1", "/etc/consul.d/site.hcl:6, built in")
    assert settings["retry_join"][1] == "/etc/consul.d/site.hcl:5, /etc/default/consul-docker-host:3"
    assert settings["ports.http"] == (8500, "consul's own")
    assert settings["UPSTREAMS"] == ("192.0.2.1", "/etc/default/consul-docker-host:4")
    assert settings["BRIDGES"] == ("", "built in")
    assert found["faults"] == []
    assert found["consul"]["reads_settings"] is True


def test_no_secret_is_printed(existing: HealthyHost, report: Report) -> None:
    existing.host.configure("GOSSIP_KEY_FILE=default-secret\nCA_FILE=/etc/ca.pem\n")
    text = json.dumps(report())
    assert "-secret" not in text
    settings = by_key(report())
    assert settings["encrypt"] == ("(hidden)", "-encrypt of consul.service")
    assert settings["acl.tokens.agent"] == ("(hidden)", "/etc/consul.d/site.hcl:4")
    assert settings["GOSSIP_KEY_FILE"][0] == "(hidden)"
    assert settings["CA_FILE"] == ("/etc/ca.pem", "/etc/default/consul-docker-host:2")


COMMANDS = {
    "auto-join": f'/usr/bin/consul agent {LAYERS} -retry-join "provider=aws tag_key=x secret_access_key=line-secret"',
    "a shell": "/bin/sh -c 'A_TOKEN=line-secret consul agent -encrypt line-secret -hcl=\"a line-secret\" >/dev/null'",
}


@pytest.mark.parametrize("name", COMMANDS)
def test_no_secret_of_consuls_command_is_printed(existing: HealthyHost, report: Report, name: str) -> None:
    existing.host.write(UNIT, unit(COMMANDS[name]))
    found = report()
    assert "consul agent" in found["consul"]["command"]
    assert "line-secret" not in json.dumps(found)


def test_no_secret_of_the_running_agent_is_printed(existing: HealthyHost, report: Report) -> None:
    """It may still have a line that its files have no more."""
    existing.host.write("etc/consul.d/site.hcl", "")
    existing.host.write("run/consul-docker-host/consul.d/host.json", "{}")
    config = {"RetryJoinLAN": ["provider=os password=former-secret"]}
    existing.set_answer("agent.self", json.dumps({"Config": {}, "DebugConfig": config}))
    assert by_key(report())["retry_join"] == (["provider=os password=(hidden)"], "agent")


def test_the_running_agent_s_other_values_are_named(existing: HealthyHost, report: Report) -> None:
    config = {"Datacenter": "dc1", "ServerMode": True, "DNSDomain": "consul.", "BindAddr": "10.0.0.5", "DNSPort": 8653}
    existing.set_answer("agent.self", json.dumps({"Config": {}, "DebugConfig": config}))
    found = report()
    running = {each["key"]: each["running"] for each in found["settings"] if each["running"] is not None}
    assert running == {"datacenter": "dc1"}
    assert by_key(found)["bind_addr"] == ("10.0.0.5", "agent")


def test_files_that_cannot_be_understood_are_named(existing: HealthyHost, report: Report) -> None:
    existing.host.write("etc/consul.d/z.hcl", "a = \n")
    assert report()["faults"] == ["/etc/consul.d/z.hcl:2: expected a value, not the end of the file"]
    existing.host.write(UNIT, unit("/opt/start-consul"))
    found = report()
    assert found["consul"]["problem"] == "runs /opt/start-consul, not consul agent itself"
    assert found["consul"]["reads_settings"] is False


def test_a_host_without_consul_has_the_package_s_values(existing: HealthyHost, report: Report) -> None:
    (existing.host.root / UNIT).unlink()
    found = report()
    assert found["consul"] is None
    assert by_key(found)["datacenter"] == ("eu-1", "/etc/consul.d/site.hcl:1")


def test_the_text_has_a_line_for_each(existing: HealthyHost) -> None:
    host = existing.host
    lines = host.call(COMMAND, "config").stdout.splitlines()
    assert any(line.split() == ["datacenter", "eu-1", "(/etc/consul.d/site.hcl:1)"] for line in lines)
    assert not any("secret" in line.replace("secret_access_key", "") for line in lines)
    assert "does not take" in host.call(COMMAND, "config", "--yaml", code=3).stderr
