"""Which endpoints are blocked under which ACLs and level, and what the installation, status and check say about it."""

import json

import pytest

from host_program import state
from host_program.consul import access
from host_program.consul.admin import block_list
from host_program.consul.api import Answer
from host_program.consul.config import agent_config
from host_program.consul.rendering import layers as consul_layers
from host_program.settings import load_host
from tests.host.conftest import COMMAND, SCRIPTS, FakeHost
from tests.host.faults_existing import LAYERS
from tests.host.healthy import DATA, HealthyHost, in_process

FILE = "/etc/default/consul-docker-host"
LIFT = f"set CONSUL_ACCESS=full in {FILE}"
USUAL = f"Consul blocks 21 API endpoints (snapshot, keyring, leave, service mesh); to lift that, {LIFT}"
ALL, BOOTSTRAP = list(access.BLOCKED), ["/v1/acl/bootstrap"]
BUILT_IN, EXTRA = f"{SCRIPTS}/templates/consul.d/agent.json", f"{SCRIPTS}/templates/consul.d/extra.json"
SITE, LATER, LINES = "etc/consul.d/site.hcl", "etc/consul.d/zz.json", FILE[1:]
UNIT = "etc/systemd/system/consul.service"
EXISTING = state.EXISTING_CONSUL[1:]
DENY_JSON = '{"acl": {"enabled": true, "default_policy": "deny"}}'
DENY_HCL = 'acl {\n  enabled = true\n  default_policy = "deny"\n}\n'
OWN_LIST = 'http_config { block_endpoints = ["/v1/agent/monitor"] }\n'


def unit(flags: str) -> str:
    return f"[Service]\nExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d {flags}\n"


def write(host: FakeHost, files: dict[str, str]) -> None:
    for path, text in files.items():
        host.write(path, text)


CASES = {
    "a line denies": ({LINES: "ACL=deny\n"}, BOOTSTRAP),
    "a line allows": ({LINES: "ACL=allow\n"}, ALL),
    "the build denies": ({BUILT_IN: DENY_JSON}, BOOTSTRAP),
    "consul.extra denies": ({EXTRA: DENY_JSON}, BOOTSTRAP),
    "a file denies": ({SITE: DENY_HCL}, BOOTSTRAP),
    "two files deny": ({SITE: "acl { enabled = true }", LATER: '{"acl_default_policy": "deny"}'}, BOOTSTRAP),
    "a flag denies": ({UNIT: unit("-hcl 'acl { enabled = true, default_policy = \"deny\" }'")}, BOOTSTRAP),
    "a policy without ACLs": ({SITE: 'acl { default_policy = "deny" }'}, ALL),
    "ACLs without a policy": ({SITE: "acl { enabled = true }"}, ALL),
    "a file overrides the build": ({BUILT_IN: DENY_JSON, SITE: 'acl { default_policy = "allow" }'}, ALL),
    "a later file overrides": ({SITE: DENY_HCL, LATER: '{"acl": {"enabled": false}}'}, ALL),
    "a line overrides a file": ({SITE: DENY_HCL, LINES: "ACL=off\n"}, ALL),
    "a line that denies overrides a file": ({SITE: "acl { enabled = false }", LINES: "ACL=deny\n"}, BOOTSTRAP),
    "a flag overrides a line": ({UNIT: unit("-hcl 'acl { enabled = false }'"), LINES: "ACL=deny\n"}, ALL),
    "read under ACLs": ({LINES: "ACL=deny\nCONSUL_ACCESS=read\n"}, BOOTSTRAP),
    "full": ({LINES: "CONSUL_ACCESS=full\n"}, []),
    "full under ACLs": ({LINES: "ACL=deny\nCONSUL_ACCESS=full\n"}, []),
    "pre-existing under ACLs": ({EXISTING: "", SITE: DENY_HCL}, []),
    "pre-existing under ACLs, with a level": ({EXISTING: "", SITE: DENY_HCL, LINES: "CONSUL_ACCESS=open\n"}, BOOTSTRAP),
    "pre-existing ignores the build": ({EXISTING: "", BUILT_IN: DENY_JSON, LINES: "CONSUL_ACCESS=open\n"}, ALL),
}


@pytest.mark.parametrize("case", CASES)
def test_the_list_follows_the_acls_that_take_effect(host: FakeHost, case: str) -> None:
    files, expected = CASES[case]
    if BUILT_IN in files:
        files = {**files, BUILT_IN: json.dumps(json.loads(host.read(BUILT_IN)) | json.loads(files[BUILT_IN]))}
    write(host, files)
    found = load_host(str(host.root))
    layers = consul_layers.decide(found, agent_config.read(found))
    document = layers.above.get("access") or layers.below.get("access") or {}
    assert document.get("http_config", {}).get("block_endpoints", []) == expected


@pytest.mark.parametrize(
    ("files", "line"),
    [
        ({}, USUAL),
        ({LINES: "ACL=deny\n"}, f"Consul blocks the API endpoint /v1/acl/bootstrap; to lift that, {LIFT}"),
        ({SITE: OWN_LIST}, f"Consul blocks the API endpoint /v1/agent/monitor; see block_endpoints in /{SITE}:1"),
        ({LINES: "CONSUL_ACCESS=full\n"}, ""),
        ({SITE: "http_config { block_endpoints = [] }"}, ""),
        ({EXISTING: ""}, ""),
        ({UNIT: "[Service]\nExecStart=/usr/local/bin/start-consul\n"}, ""),
    ],
)
def test_the_installation_names_the_list_and_its_setting(host: FakeHost, files: dict[str, str], line: str) -> None:
    write(host, {UNIT: unit(""), **files})
    assert host.call(COMMAND, "block-list").stdout == (f"consul-docker-host: {line}\n" if line else "")


def test_the_installation_names_no_list_on_a_host_without_consul(host: FakeHost) -> None:
    assert host.call(COMMAND, "block-list").stdout == ""


def test_status_describes_the_running_agent(host: FakeHost) -> None:
    host.configure("CONSUL_ACCESS=full\n")
    found = load_host(str(host.root))
    assert block_list.describe(found, Answer(200, {"DebugConfig": {"HTTPBlockEndpoints": None}})) == ""
    text = block_list.describe(found, Answer(200, {"DebugConfig": {"HTTPBlockEndpoints": ALL}}))
    assert text.endswith("service mesh); the settings have changed since its start: consul-docker-host apply")


def test_status_has_the_line(
    healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert f"\napi          {USUAL}\n" in in_process(healthy, monkeypatch, capsys)("status")


@pytest.mark.parametrize(
    ("files", "choice"),
    [
        ({LINES: "CONSUL_ACCESS=full\n"}, "CONSUL_ACCESS=full"),
        ({LATER: '{"http_config": {"block_endpoints": []}}'}, f"block_endpoints in /{LATER}:1"),
        ({LATER: '{"http_config": {"block_endpoints": ["/v1/config"]}}'}, f"block_endpoints in /{LATER}:1"),
    ],
)
def test_check_accepts_the_administrators_choice(
    healthy: HealthyHost,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    files: dict[str, str],
    choice: str,
) -> None:
    write(healthy.host, files)
    healthy.set_answer("agent.self", DATA["agent.self"][:-1] + ', "DebugConfig": {"HTTPBlockEndpoints": []}}')
    report = json.loads(in_process(healthy, monkeypatch, capsys)("check", "--json"))
    (found,) = [item for item in report["links"] if item["name"] == "api"]
    assert (found["state"], found.get("remedy", "")) == ("ok", "")
    assert "containers can read the gossip key" in found["text"]
    assert found["text"].endswith(f"as {choice} allows")


LEAVE = "[Service]\nExecStop=/usr/bin/consul leave\n"
DROP_IN, BACKUP = f"{UNIT}.d/stop.conf", "etc/systemd/system/backup.service"
VENDOR = {"usr/lib/systemd/system/consul.service": unit(LAYERS)}


@pytest.mark.parametrize(
    ("files", "blocked", "text", "remedy"),
    [
        ({DROP_IN: LEAVE}, ALL, f"ExecStop= in /{DROP_IN}:2 runs consul leave", "set leave_on_terminate = true"),
        ({DROP_IN: f"{LEAVE}KillSignal=SIGINT\n"}, ALL, "runs consul leave", "set skip_leave_on_interrupt = false"),
        ({DROP_IN: "[Service]\nExecStop=-/bin/sh -c 'consul leave; sleep 1'\n"}, ALL, "runs consul leave", LIFT),
        ({BACKUP: "[Service]\nExecStart=consul snapshot save /x\n"}, ALL, f"/{BACKUP}:2", "host consul snapshot"),
        ({DROP_IN: LEAVE}, BOOTSTRAP, "", ""),
        ({DROP_IN: LEAVE}, [], "", ""),
        ({DROP_IN: f"{LEAVE}ExecStop=\n"}, ALL, "", ""),
        ({DROP_IN: "[Service]\nExecReload=/usr/bin/consul reload\n"}, ALL, "", ""),
        ({BACKUP: "[Service]\nExecStart=consul-docker-host consul snapshot save /x\n"}, ALL, "", ""),
        ({BACKUP: "[Service]\nExecStop=/usr/bin/docker exec other consul leave\n"}, ALL, "", ""),
        ({BACKUP: "[Service]\nExecStop=consul leave -http-addr=127.0.0.1:18500\n"}, ALL, "", ""),
    ],
)
def test_check_names_a_line_of_a_unit_that_the_agent_refuses(
    healthy: HealthyHost,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    files: dict[str, str],
    blocked: list[str],
    text: str,
    remedy: str,
) -> None:
    write(healthy.host, {**VENDOR, **files})
    itself = json.loads(DATA["agent.self"]) | {"DebugConfig": {"HTTPBlockEndpoints": blocked}}
    healthy.set_answer("agent.self", json.dumps(itself))
    # A short list without ACLs is a warning of its own.
    report = json.loads(
        in_process(healthy, monkeypatch, capsys)("check", "--json", code=int(bool(text) or blocked != ALL))
    )
    found = [item for item in report["links"] if item["name"] == "consul" and item["state"] != "ok"]
    assert [(text in item["text"], remedy in item["remedy"]) for item in found] == [(True, True)] * bool(text)
