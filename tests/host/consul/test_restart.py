"""What apply does with a running Consul, and how long it waits for the new one."""

import os
import time

import pytest

from host_program import restarts, state
from host_program.consul import api
from host_program.consul.api import Answer
from host_program.consul.restarting import outdated, restart
from host_program.settings import load_host
from host_program.system import systemd
from host_program.system.changes import execute
from tests.host.layouts import UNIT, unit

EXTENDED = f"consul agent -config-dir={state.CONSUL_BELOW} -config-dir=/etc/consul.d -config-dir={state.CONSUL_ABOVE}"
OURS, TOKEN, THEIRS = f"{state.CONSUL_ABOVE}/host.json", f"{state.CONSUL_ABOVE}/token-dns.json", "/etc/consul.d/a.json"
RESTART, RELOAD = "--no-block try-restart consul.service", "--no-block reload consul.service"


@pytest.fixture
def running(host, monkeypatch):
    """Give a host whose Consul runs with its present files, and knows a leader."""
    host.write(UNIT, unit(EXTENDED))
    host.write("run/systemd/system/marker", "")
    host.replace("systemctl", "echo active")
    host.replace("consul", "exit 0")
    monkeypatch.setenv("PATH", f"{host.fakes}:{os.environ['PATH']}")
    monkeypatch.setattr(api, "ask", lambda _, path, **__: Answer(200, "a:8300" if path == "status/leader" else {}))
    loaded = load_host(str(host.root))
    restarts.record(loaded, restarts.consul(loaded))
    return loaded


def requests(host):
    return [line for line in (host.fakes / "systemctl.calls").read_text().splitlines() if "--no-block" in line]


@pytest.mark.parametrize("is_package", [False, True])
def test_a_consul_that_is_up_to_date_costs_no_program(host, running, is_package):
    assert list(restart.changes(running, is_package=is_package)) == []
    assert not list(host.fakes.glob("*.calls"))


@pytest.mark.parametrize(
    ("path", "is_package", "expected"),
    [
        (OURS, False, [RESTART]),
        (THEIRS, False, [RESTART]),
        (TOKEN, False, [RELOAD]),
        (OURS, True, [f"--no-block start {restart.RESTART_UNIT}"]),
        (THEIRS, True, [RELOAD]),
    ],
)
def test_a_changed_file_restarts_or_reloads_consul(host, running, path, is_package, expected):
    host.put(path, "{}")
    assert execute(restart.changes(running, is_package=is_package))
    assert requests(host) == expected


def test_a_consul_that_could_not_start_keeps_running_and_gets_its_token(host, running, capsys):
    host.put(OURS, "{}")
    host.put(TOKEN, "{}")
    host.replace("consul", "echo bad key; exit 1")
    assert not execute(restart.changes(running, is_package=False))
    assert "consul is not restarted, because it could not start: bad key" in capsys.readouterr().err
    assert requests(host) == [RELOAD]


@pytest.mark.parametrize(("is_package", "expected"), [(False, [RESTART]), (True, [])])
def test_an_outdated_consul_is_restarted_only_by_an_administrator(
    host, running, monkeypatch, capsys, is_package, expected
):
    (host.fakes / "systemctl.calls").touch()
    monkeypatch.setattr(outdated, "is_replaced", lambda _: True)
    assert execute(restart.changes(running, is_package=is_package))
    assert requests(host) == expected
    assert ("because its program was replaced; run: consul-docker-host apply" in capsys.readouterr().err) is is_package


def test_the_note_ends_when_no_restart_is_needed_any_more(running):
    restart.note(running, "consul is not restarted")
    assert execute(restart.changes(running, is_package=False))
    assert not state.CONSUL_RESTART.exists(running)


OLD, STOPPING = (True, "active", "running", "leader"), (True, "deactivating", "stop-sigterm", "leader")
SILENT, ALONE, JOINED = ((False, "active", "running", leader) for leader in (None, "", "leader"))


@pytest.mark.parametrize(
    ("had_leader", "steps", "is_ready"),
    [
        (True, [OLD, STOPPING, SILENT, ALONE, JOINED], True),
        (False, [OLD, SILENT, ALONE], True),
        (False, [(True, "activating", "start", "")], True),
        (True, [OLD, (False, "activating", "auto-restart", None)], False),
        (False, [(False, "inactive", "dead", None)], False),
    ],
)
def test_the_wait_ends_with_the_first_step_that_decides(host, running, monkeypatch, had_leader, steps, is_ready):
    if had_leader:
        host.put(OURS, "{}")
        execute(restart.changes(running, is_package=False))
    left = list(steps)
    monkeypatch.setattr(time, "sleep", lambda _: left.pop(0))
    monkeypatch.setattr(systemd, "has_job", lambda _: left[0][0])
    monkeypatch.setattr(systemd, "show", lambda name: {name: systemd.Unit(name, "loaded", *left[0][1:3])})
    monkeypatch.setattr(api, "ask", lambda *_: Answer(0 if left[0][3] is None else 200, left[0][3]))
    assert restart.wait_until_ready(running, 60) is is_ready
    assert left == steps[-1:]


@pytest.mark.parametrize(
    ("agent", "engine", "is_ready"),
    [
        ("consul-docker-host-agent.service", "inactive", False),
        ("consul-docker-host-agent.service", "active", True),
        ("consul.service", "inactive", True),
    ],
)
def test_an_agent_in_a_container_is_not_awaited_while_docker_is_stopped(
    host, running, monkeypatch, agent, engine, is_ready
):
    host.replace("systemctl", f"printf 'Id=docker.service\\nLoadState=loaded\\nActiveState={engine}\\n'")
    host.replace("docker", "exit 0")
    left = [0, 200]
    monkeypatch.setattr(time, "sleep", lambda seconds: seconds == restart.PAUSE and left.pop(0))
    monkeypatch.setattr(systemd, "has_job", lambda _: False)
    monkeypatch.setattr(systemd, "show", lambda name: {name: systemd.Unit(name, "loaded", "active", "running")})
    monkeypatch.setattr(api, "ask", lambda *_: Answer(left[0], "leader"))
    running = running._replace(built_in=running.built_in._replace(consul_unit=agent))
    assert restart.wait_until_ready(running, 60) is is_ready
