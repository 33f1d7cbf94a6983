"""Where Consul, Docker or systemd has given a reason, `check` prints it."""

import json
from contextlib import nullcontext

import pytest

from host_program.applications import serving
from host_program.applications.project import Service
from host_program.consul import api
from host_program.containers.registrar import UnansweredError, engine
from host_program.settings import load_host
from tests.host.faults import LOOPING, SILENT
from tests.host.healthy import in_process, units

EXITED = "consul.service: Main process exited, code=exited, status=1/FAILURE"
KILLED = "consul.service: Main process exited, code=killed, status=9/KILL"
OOM = "consul.service: A process of this unit has been killed by the OOM killer."
END = "consul.service: Failed with result 'exit-code'.\nFailed to start consul.service - Consul.\n"
FULL = "==> Error starting agent: no space left on device"


def text_of(item, command, code=2):
    return " ".join(
        each["text"] for each in json.loads(command("check", "--json", code=code))["links"] if each["name"] == item
    )


@pytest.mark.parametrize(
    ("journal", "reason"),
    [
        ((FULL, EXITED), FULL),
        (("[ERROR] agent: an older one", OOM, KILLED), OOM),
        ((KILLED,), KILLED),
        ((EXITED,), EXITED),
    ],
)
def test_a_crash_has_the_cause_and_not_that_the_unit_failed_to_start(healthy, monkeypatch, capsys, journal, reason):
    for name, answer in (*LOOPING, ("journal", "\n".join((*journal, END)))):
        healthy.set_answer(name, answer)
    text = text_of("consul", in_process(healthy, monkeypatch, capsys))
    assert text == f"consul.service keeps crashing: {reason.removeprefix('consul.service: ')}"


def test_a_unit_that_systemd_refuses_has_its_reason(healthy, monkeypatch, capsys):
    refusal = "Service has more than one ExecStart= setting, which is only allowed for Type=oneshot services. Refusing."
    answers = (("units", units(consul="bad-setting inactive dead")), ("journal", f"consul.service: {refusal}\n"))
    for name, answer in (*LOOPING, *answers):
        healthy.set_answer(name, answer)
    assert text_of("consul", in_process(healthy, monkeypatch, capsys)) == f"consul.service cannot be loaded: {refusal}"


def test_a_guard_that_has_failed_has_its_reason(healthy, monkeypatch, capsys):
    healthy.set_answer("units", units(guard="loaded failed failed"))
    healthy.set_answer("journal", "Error: Could not process rule: Operation not supported\n")
    text = text_of("guard", in_process(healthy, monkeypatch, capsys), code=1)
    assert text.endswith("guard failed: Error: Could not process rule: Operation not supported")


def test_a_dns_error_is_named_by_its_code(healthy, monkeypatch, capsys):
    healthy.set_answer("dns-8600-name", "2 0")
    healthy.set_answer("dns-53-name", "5 0")
    command = in_process(healthy, monkeypatch, capsys)
    assert text_of("dns", command, code=1).endswith("consul.service.consul (SERVFAIL)")
    assert text_of("dnsmasq", command, code=1).endswith("consul.service.consul (REFUSED)")


def test_an_error_of_the_api_is_no_timeout(healthy, monkeypatch, capsys):
    command = in_process(healthy, monkeypatch, capsys)
    monkeypatch.setattr(api, "exchange", lambda *_, **__: (500, b"rpc error making call: EOF\n"))
    assert text_of("api", command) == "answers at http://169.254.1.1:8500 with HTTP 500: rpc error making call: EOF"


def test_a_symptom_gets_the_last_error_of_the_log_without_secrets(healthy, monkeypatch, capsys):
    healthy.set_answer("units", units().replace("Id=consul.service\n", "Id=consul.service\nInvocationID=1f\n"))
    healthy.set_answer("dns-8600-name", SILENT)
    log = (
        "[ERROR] agent.dns: too many open files: token=abc",
        "[ERROR] agent: error=No cluster leader",
        "[INFO] agent: x",
    )
    healthy.set_answer("journal", "".join(f"2026-01-04T10:00:00.000Z {line}\n" for line in log))
    text = text_of("dns", in_process(healthy, monkeypatch, capsys))
    assert text.endswith("; its log: agent.dns: too many open files: token=(hidden)")


def test_an_error_of_the_engine_has_its_message(host, monkeypatch):
    monkeypatch.setattr(engine, "opened", lambda *_: nullcontext((500, [b'{"message": "RWLayer is nil"}'])))
    with pytest.raises(UnansweredError, match="answers with HTTP 500: RWLayer is nil"):
        engine._get(load_host(str(host.root)), "/containers/json", list)


def test_a_container_that_docker_cannot_start_has_dockers_error(monkeypatch):
    state = {"Status": "created", "ExitCode": 128, "Error": "Bind for 0.0.0.0:80 failed: port is already allocated"}
    container = {"Name": "/web", "State": state, "Config": {"Labels": {"com.docker.compose.service": "web"}}}
    monkeypatch.setattr(serving, "containers", lambda _: [container])
    monkeypatch.setattr(serving, "_failing_checks", lambda _: {})
    monkeypatch.setattr(serving.variables, "without_values", lambda _, text, **__: text)
    (fault,) = serving.faults(None, {"web": Service(digest="", replicas=1, is_job=False)})
    assert fault.text == f"web cannot be started: {state['Error']}"
