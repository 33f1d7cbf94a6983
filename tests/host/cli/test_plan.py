"""The plan: what is found on a host, what is added, what is not changed and why; nothing is changed by it."""

import json
import time
from collections.abc import Callable
from typing import Any

import jsonschema
import pytest

from consul_docker_host.testbed.speed import is_within
from host_program.consul import api
from tests.host.conftest import COMMAND, REPOSITORY
from tests.host.healthy import ADDRESS, EVERYWHERE, HealthyHost, in_process, units
from tests.host.layouts import LAYOUTS, UNIT, unit

SCHEMA = json.loads((REPOSITORY / "docs/schemas/plan.schema.json").read_text())
SITE = """datacenter = "eu-1"
server = true
bootstrap_expect = 3
encrypt = "gossip-secret"
client_addr = "127.0.0.1"
retry_join = ["10.0.0.7", "10.0.0.8"]
"""
Run = Callable[..., Any]


@pytest.fixture
def existing(healthy: HealthyHost) -> HealthyHost:
    """Give a host that lived before: Consul by its administrator, and another DNS server."""
    host = healthy.host
    host.write(UNIT, unit("/usr/bin/consul agent -config-dir=/etc/consul.d"))
    host.write("etc/consul.d/site.hcl", SITE)
    host.write("var/lib/consul-docker-host/living-consul", "")
    host.write("etc/resolv.conf", "nameserver 127.0.0.1\nnameserver 192.0.2.1\n")
    host.write("etc/environment", "")
    healthy.set_answer("agent.self", "")
    healthy.set_answer("dns-53-name", "")
    healthy.set_answer("dns-53-own", "")
    healthy.set_answer("dns-53-servers", "")
    healthy.set_answer("listen", 'udp UNCONN 0 0 127.0.0.1:53 0.0.0.0:* users:(("unbound",pid=88,fd=4))\n')
    host.write("proc/88/cgroup", "0::/system.slice/unbound.service\n")
    healthy.set_answer("address", "")
    return healthy


def agent(healthy: HealthyHost, number: int, group: str) -> None:
    healthy.host.write(f"proc/{number}/comm", "consul\n")
    healthy.host.write(f"proc/{number}/cmdline", "/usr/bin/consul\0agent\0-config-dir=/etc/consul.d\0")
    healthy.host.write(f"proc/{number}/cgroup", f"0::{group}\n")


@pytest.fixture
def plan(existing: HealthyHost, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    command = in_process(existing, monkeypatch, capsys)

    def run(option: str = "--json") -> Any:
        text = command("plan", *([option] if option else []))
        if option != "--json":
            return text.splitlines()
        found = json.loads(text)
        jsonschema.validate(found, SCHEMA)
        return found

    return run


def texts(items: list[dict[str, str]], subject: str) -> list[str]:
    return [item["text"] for item in items if item["subject"] == subject]


def test_what_the_administrator_set_is_found_with_its_source(plan: Run) -> None:
    found = plan()
    consul = found["consul"]
    assert (consul["place"], consul["command"]) == (f"/{UNIT}:4", "/usr/bin/consul agent -config-dir=/etc/consul.d")
    assert consul["values"]["datacenter"] == {"value": "eu-1", "source": "/etc/consul.d/site.hcl:1"}
    assert consul["values"]["encrypt"] == {"value": "(hidden)", "source": "/etc/consul.d/site.hcl:4"}
    assert found["port_53"] == [
        {"address": "127.0.0.1", "program": "unbound", "process": 88, "unit": "unbound.service"}
    ]
    assert found["upstreams"] == ["127.0.0.1", "192.0.2.1"]
    assert found["engines"] == ["docker.service"]
    assert found["bridges"] == [{"name": "docker0", "is_let_in": True}]


def test_the_control_group_names_a_program_that_cannot_be_seen(existing: HealthyHost, plan: Run) -> None:
    existing.set_answer(
        "listen",
        "udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* ino:1 sk:2 cgroup:/system.slice/systemd-resolved.service <->\n"
        'tcp LISTEN 0 5 [::1]:53 [::]:* users:(("named",pid=9,fd=4)) uid:53 cgroup:/system.slice/named.service <->\n',
    )
    assert [(each["address"], each["program"], each["unit"]) for each in plan()["port_53"]] == [
        ("127.0.0.53", "systemd-resolved", "systemd-resolved.service"),
        ("::1", "named", "named.service"),
    ]


def test_what_is_added_leaves_theirs_unchanged(plan: Run) -> None:
    found = plan()
    added = texts(found["added"], "consul")
    assert f'client_addr = "127.0.0.1 {ADDRESS}" (theirs and ours)' in added
    assert not any(text.startswith(("datacenter", "server", "bootstrap", "retry_join")) for text in added)
    assert texts(found["added"], "address") == [f"{ADDRESS} on dummy0"]
    assert found["next"] == "consul-docker-host apply"
    assert texts(found["not_changed"], "port 53") == ["unbound keeps 127.0.0.1"]


def test_a_line_of_the_settings_file_is_added_with_its_number(existing: HealthyHost, plan: Run) -> None:
    existing.host.configure("# x\nDATACENTER=us-1\n")
    assert 'datacenter = "us-1" (/etc/default/consul-docker-host:2)' in texts(plan()["added"], "consul")


def test_nothing_is_changed_and_it_takes_less_than_a_second(existing: HealthyHost) -> None:
    host = existing.host

    def state() -> dict[str, float]:
        return {
            str(path): path.lstat().st_mtime
            for path in host.root.rglob("*")
            if "consul-docker-host/guard" not in str(path)
        }

    before, start = state(), time.monotonic()
    host.call(COMMAND, "plan")
    assert is_within(time.monotonic() - start, 3)
    assert state() == before


def test_a_consul_that_hangs_costs_less_than_a_second(
    existing: HealthyHost, plan: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    agent(existing, 71, "/system.slice/consul.service")
    waited: list[float] = []

    def hang(place: object, request: object, seconds: float, *, is_own: bool = True) -> tuple[int, bytes]:
        waited.append(seconds)
        time.sleep(min(seconds, 1))
        raise TimeoutError

    monkeypatch.setattr(api, "exchange", hang)
    start = time.monotonic()
    # The form for a package manager; the list of changes waits for the agent as apply does.
    found = plan("--brief")
    assert waited
    assert sum(waited) < 1
    assert time.monotonic() - start < 4
    assert [line for line in found if "not changed: consul its API does not answer, so its role is not known" in line]


def test_a_running_consul_is_named_with_its_cluster(existing: HealthyHost, plan: Run) -> None:
    existing.set_answer(
        "agent.self", '{"Config": {"Server": true, "NodeName": "a", "Datacenter": "eu-1"}, "Member": {}}'
    )
    existing.set_answer("http-at", "127.0.0.1 8500")
    consul = plan()["consul"]
    assert (consul["role"], consul["datacenter"], consul["leader"]) == ("server", "eu-1", "10.0.0.5:8300")
    assert any("runs as a, server in eu-1, leader 10.0.0.5:8300" in line for line in plan(""))


UNCHANGED = {
    "a wrapper": "is not changed: /etc/systemd/system/consul.service:4 runs /opt/start, not consul agent itself",
    "a mask": "consul.service is masked, so Consul is not started",
    "a file": "keeps all its values, because /etc/consul.d/x.hcl:1: expected = or {",
    "another unit": "the agent in agent-x.service is not changed: another unit than consul.service runs it",
    "a container": "the agent in container 0123456789ab is not changed: another unit than consul.service runs it",
    "no answer": "its API does not answer, so its role is not known",
}


@pytest.mark.parametrize("name", UNCHANGED)
def test_what_is_not_understood_is_not_changed_and_has_one_line(existing: HealthyHost, plan: Run, name: str) -> None:
    host = existing.host
    if name == "a wrapper":
        host.write(UNIT, unit("/opt/start"))
    elif name == "a mask":
        (host.root / UNIT).unlink()
        (host.root / UNIT).symlink_to("/dev/null")
        existing.set_answer("units", units(consul="masked inactive dead"))
    elif name == "a file":
        host.write("etc/consul.d/x.hcl", "not HCL")
    elif name == "another unit":
        existing.set_answer("agent.self", "{}")
        agent(existing, 71, "/system.slice/agent-x.service")
    elif name == "a container":
        existing.set_answer("agent.self", "{}")
        agent(existing, 71, f"/system.slice/docker-{'0123456789ab' + 'c' * 52}.scope")
    else:
        agent(existing, 71, "/system.slice/consul.service")
    found = plan()
    (text,) = texts(found["not_changed"], "consul")
    assert text.startswith(UNCHANGED[name])
    if name in {"a wrapper", "another unit", "a container"}:
        assert "` }} to its client_addr" in found["not_changed"][0]["remedy"]
    if name != "no answer":
        assert texts(found["added"], "consul") == []


def test_the_brief_form_has_a_few_lines(existing: HealthyHost, plan: Run) -> None:
    existing.host.write(UNIT, unit("/opt/start"))
    lines = plan("--brief")
    assert all(line.startswith("consul-docker-host: ") for line in lines)
    assert "unbound (unbound.service)" in lines[0]
    assert any("not changed: consul is not changed" in line and "to its client_addr" in line for line in lines)
    assert lines[-1].endswith("to go on: consul-docker-host apply")
    assert len(lines) <= 6


@pytest.mark.parametrize("name", LAYOUTS)
def test_every_layout_has_a_plan(existing: HealthyHost, plan: Run, name: str) -> None:
    (existing.host.root / UNIT).unlink()
    (existing.host.root / "etc/consul.d/site.hcl").unlink()
    for path, text in LAYOUTS[name].items():
        existing.host.write(path, text)
    found = plan()
    assert found["consul"]["faults"] == []
    # The generator extends only a command that has Consul's program as it is.
    is_shell = name == "a command for a shell"
    assert [text.partition(": ")[0] for text in texts(found["not_changed"], "consul")] == ["is not changed"] * is_shell
    assert "secret" not in json.dumps(found)


@pytest.mark.parametrize("address", [ADDRESS, EVERYWHERE])
def test_a_dnsmasq_that_answers_everywhere_answers_at_our_address(
    existing: HealthyHost, plan: Run, address: str
) -> None:
    dnsmasq = f'udp UNCONN 0 0 {address}:53 0.0.0.0:* users:(("dnsmasq",pid=8,fd=4))\n'
    existing.set_answer("listen", dnsmasq)
    assert [each["is_done"] for each in plan()["added"] if each["subject"] == "dnsmasq"] == [True]


@pytest.mark.parametrize("kind", ["port", "command"])
def test_what_an_apply_cannot_change_is_not_promised(existing: HealthyHost, plan: Run, kind: str) -> None:
    existing.host.write("run/consul-docker-host/dnsmasq.limits", f"{kind} x in /etc/dnsmasq.d/pxe.conf:1\n")
    found = plan()
    assert texts(found["added"], "dnsmasq") == []
    text = f"does not answer at {ADDRESS}:53: x in /etc/dnsmasq.d/pxe.conf:1"
    assert texts(found["not_changed"], "dnsmasq") == [text]
    (reason,) = texts(found["not_changed"], "resolver")
    assert "it is not changed, because dnsmasq does not answer" in reason


@pytest.mark.parametrize("address", [ADDRESS, EVERYWHERE])
def test_a_name_server_at_our_address_is_named_and_nothing_is_promised(
    existing: HealthyHost, plan: Run, address: str
) -> None:
    existing.set_answer("listen", f'udp UNCONN 0 0 {address}:53 0.0.0.0:* users:(("named",pid=8,fd=4))\n')
    found = plan()
    assert texts(found["added"], "dnsmasq") == []
    text = f"does not answer at {ADDRESS}:53: named listens at {address}:53"
    assert texts(found["not_changed"], "dnsmasq") == [text]


def test_another_user_of_our_address_is_named(existing: HealthyHost, plan: Run) -> None:
    assert texts(plan()["not_changed"], "address") == []
    existing.set_answer("networks-of-address", "169.254.1.0/30 dev tun0 proto kernel scope link src 169.254.1.2\n")
    (text,) = texts(plan()["not_changed"], "address")
    assert text.startswith(f"{ADDRESS} is used twice: tun0 leads to 169.254.1.0/30")


def test_beside_another_agent_nothing_is_promised_for_our_unit(existing: HealthyHost, plan: Run) -> None:
    existing.host.write("var/lib/consul-docker-host/other-agent", "")
    existing.set_answer("units", units(consul="loaded inactive dead"))
    found = plan()
    assert texts(found["added"], "consul") == []
    (text,) = texts(found["not_changed"], "consul")
    assert text.startswith("another unit runs Consul, so consul.service is not started beside it")
    shown = "\n".join(plan(""))
    assert "consul.service is inactive, and would run: /usr/bin/consul agent" in shown
    assert "consul.service runs" not in shown
