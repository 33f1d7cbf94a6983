"""When an application counts as serving."""

import os
import socket
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from host_program.applications import serving
from host_program.applications.project import Application, Service
from host_program.consul.api import Answer, ask
from host_program.containers.registrar import held, listening
from host_program.settings import load_host
from host_program.system.output import Failure

HOST = SimpleNamespace(root="", path=str, built_in=SimpleNamespace(registrator=False))
UNHEALTHY = {"Status": "unhealthy", "Log": [{"Output": "no database\n"}]}


def container(*, age=600, restarts=0, port=0, labels=None, **state):
    started = (datetime.now(UTC) - timedelta(seconds=age)).isoformat()
    return {
        "Id": "0123456789abcdef",
        "Name": "/shop-web-1",
        "RestartCount": restarts,
        "Config": {"Labels": {held.SERVICE: "web", **(labels or {})}},
        "State": {"Status": "running", "ExitCode": 0, "Pid": os.getpid(), "StartedAt": started, **state},
        "NetworkSettings": {"Ports": {f"{port}/tcp": [{"HostPort": "80"}], "9/tcp": None} if port else {}},
    }


@pytest.mark.parametrize(
    ("given", "options", "text", "is_starting"),
    [
        ({}, {}, "", False),
        ({"restarts": 3}, {}, "", False),
        ({"age": 0}, {}, "has just started", True),
        ({"age": 5, "restarts": 1}, {}, "has crashed", False),
        ({"Status": "restarting", "ExitCode": 137, "OOMKilled": True}, {}, "ran out of memory", False),
        ({"Status": "exited"}, {}, "has stopped: it exited with 0", False),
        ({"Status": "exited"}, {"is_job": True}, "", False),
        ({"Status": "exited", "ExitCode": 2}, {"is_job": True}, "exited with 2", False),
        ({"Status": "paused"}, {}, "is paused", False),
        ({"Health": {"Status": "starting"}}, {}, "has not passed its healthcheck", True),
        ({"Health": UNHEALTHY}, {}, "fails its healthcheck: no database", False),
        ({"age": 30, "port": 1}, {}, "does not listen at its published port 1", True),
        ({"age": 99999, "port": 1}, {}, "does not listen at its published port 1", False),
        ({"port": 1, "labels": {"SERVICE_1_IGNORE": "yes"}}, {}, "", False),
        ({"age": 99999, "port": 1, "labels": {"SERVICE_2_IGNORE": "yes"}}, {}, "does not listen", False),
        ({}, {"replicas": 2, "is_job": True}, "", False),
        ({}, {"replicas": 2}, "has 1 of 2 containers", False),
    ],
)
def test_a_container_serves_or_has_a_fault(monkeypatch, given, options, text, is_starting):
    monkeypatch.setattr(serving, "containers", lambda _: [container(**given)])
    monkeypatch.setattr(serving.api, "ask", lambda *_: Answer(200, {}))
    faults = serving.faults(Application(HOST, "shop"), {"web": Service("", **options)})
    assert [(text in each.text, each.is_starting) for each in faults] == [(True, is_starting)] * bool(text)


def test_a_critical_check_in_consul_is_a_fault_but_a_drain_is_not(monkeypatch):
    critical = {"Status": "critical", "ServiceID": "web", "Output": "404"}
    answers = {"agent/services": {"web": {"Meta": {"docker-container": "0123456789ab"}}}}
    monkeypatch.setattr(serving, "containers", lambda _: [container(age=99999)])
    monkeypatch.setattr(serving.api, "ask", lambda _, path: Answer(200, answers[path]))
    found = []
    for ident in ("service:web", "_service_maintenance:web"):
        answers["agent/checks"] = {ident: critical}
        found.append([each.text for each in serving.faults(Application(HOST, "shop"), {"web": Service("")})])
    assert found == [["shop-web-1 is not in DNS, because its check in Consul fails: 404"], []]


def test_a_port_on_the_loopback_is_closed_to_others():
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert "only on its loopback address 127.0.0.1" in listening.closed_ports(HOST, container(), [port])[port]


@pytest.mark.parametrize(("labels", "count"), [({}, 1), ({"SERVICE_IGNORE": "1"}, 0), ({"SERVICE_1_IGNORE": "1"}, 0)])
def test_a_dead_name_in_the_hosts_network_is_a_fault(host, monkeypatch, labels, count):
    one = container(age=99999, Running=True, labels={"SERVICE_PORTS": "1", **labels})
    monkeypatch.setattr(serving, "containers", lambda _: [one | {"HostConfig": {"NetworkMode": "host"}}])
    monkeypatch.setattr(serving.api, "ask", lambda *_: Answer(200, {}))
    faults = serving.faults(Application(load_host(str(host.root)), "shop"), {"web": Service("")})
    assert [each.text for each in faults] == ["shop-web-1 does not listen at its published port 1"] * count


@pytest.mark.parametrize("path", ["agent/checks", "agent/services"])
def test_a_version_does_not_serve_while_its_checks_are_unknown(docker, release, monkeypatch, path):
    answers = {"agent/checks": (200, b'{"web": {"Status": "critical", "ServiceID": "web"}}')}
    answers[path] = (429, b"too many concurrent connections")
    monkeypatch.setattr(serving.api, "ask", ask)
    monkeypatch.setattr(serving.api, "unusable", {})
    monkeypatch.setattr(serving.api, "fetch", lambda _, asked, **__: answers[asked])
    with pytest.raises(Failure, match="too many concurrent connections"):
        release()
    assert docker.events[-1] == "undrain"
    answers[path] = (0, b"")
    application = release()
    # The item "api" of `check` has the reason and the remedy.
    answers[path] = (429, b"too many concurrent connections")
    assert serving.faults(application, {"web": Service("")}) == []
