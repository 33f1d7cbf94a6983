"""Why a running agent needs a restart although its files are unchanged."""

import os
import time

import pytest

from host_program import state
from host_program.consul import advertise, api
from host_program.consul.api import Answer
from host_program.consul.restarting import outdated
from host_program.settings import load_host
from host_program.system import docker

OLD, PRESENT, PUBLIC = "10.0.0.1", "10.0.0.2", "203.0.113.7"


@pytest.mark.parametrize(
    ("advertised", "bound", "chosen", "expected"),
    [
        (PRESENT, PRESENT, PRESENT, ""),
        (OLD, OLD, "", OLD),
        (OLD, advertise.ANY_IPV4, OLD, OLD),
        (PUBLIC, PRESENT, "", ""),
        (PUBLIC, advertise.ANY_IPV4, "", ""),
        ("", "", "", ""),
    ],
)
def test_only_an_address_that_the_host_had_is_reported(host, monkeypatch, advertised, bound, chosen, expected):
    host.put(state.CONSUL_ADDRESS, f"{chosen}\n")
    agent = {"Member": {"Addr": advertised}, "DebugConfig": {"BindAddr": bound}}
    monkeypatch.setattr(api, "ask", lambda *_: Answer(200, agent))
    monkeypatch.setattr(advertise.Network, "ipv4", [("eth0", PRESENT)])
    assert outdated.other_address(load_host(str(host.root))) == expected


def run_agent(host, program, group):
    host.put("/proc/7/comm", "consul\n")
    host.put("/proc/7/cmdline", f"{program}\0agent\0")
    host.put("/proc/7/cgroup", f"0::/system.slice/{group}\n")


def test_a_running_agent_that_does_not_answer_has_the_address_of_its_start(host, monkeypatch):
    host.put(state.CONSUL_ADDRESS, "10.9.9.9\n")
    monkeypatch.setattr(api, "ask", lambda *_: Answer(0, None))
    monkeypatch.setattr(advertise.Network, "ipv4", [("eth0", PRESENT)])
    assert outdated.other_address(load_host(str(host.root))) == ""
    run_agent(host, "/usr/bin/consul", "consul.service")
    assert outdated.other_address(load_host(str(host.root))) == "10.9.9.9"


@pytest.mark.parametrize(
    ("started", "running", "unit", "expected"),
    [
        ("/opt/new", "opt/new", "consul.service", False),
        ("/opt/link", "opt/new", "consul.service", False),
        ("/opt/link", "opt/old", "consul.service", True),
        ("/opt/new", "opt/new (deleted)", "consul.service", True),
        ("consul", "opt/new (deleted)", "consul.service", True),
        ("consul", "opt/new", "consul.service", False),
        ("/opt/removed", "opt/removed (deleted)", "consul.service", False),
        ("/opt/new", "opt/new (deleted)", "other.service", False),
    ],
)
def test_a_program_is_replaced_if_the_next_start_runs_another_one(host, started, running, unit, expected):
    run_agent(host, started, unit)
    host.put("/opt/new", "")
    (host.root / "opt/link").symlink_to("new")
    (host.root / "proc/7/exe").symlink_to(host.root / running)
    assert outdated.is_replaced(load_host(str(host.root))) is expected


@pytest.mark.parametrize(("image", "expected"), [({"Id": "a"}, False), ({"Id": "b"}, True), (None, False)])
def test_an_image_is_replaced_if_its_name_has_another_id(host, monkeypatch, image, expected):
    run_agent(host, "consul", f"docker-{'a' * 64}.scope")
    loaded = load_host(str(host.root))
    loaded = loaded._replace(built_in=loaded.built_in._replace(consul_unit="consul-docker-host-agent.service"))
    monkeypatch.setattr(docker, "ask_socket", lambda _, path, **__: image if "/images/" in path else {"Image": "a"})
    assert outdated.is_replaced(loaded) is expected


@pytest.mark.parametrize(("seconds", "expected"), [(60, True), (0, False)])
def test_without_the_right_to_trace_a_program_is_replaced_if_it_is_newer(host, monkeypatch, seconds, expected):
    def deny(_):
        raise PermissionError

    run_agent(host, "/opt/new", "consul.service")
    host.put("/opt/new", "")
    loaded = load_host(str(host.root))
    ticks = int((time.clock_gettime(time.CLOCK_BOOTTIME) - seconds) * os.sysconf("SC_CLK_TCK"))
    host.put("/proc/7/stat", f"7 (consul) S {'0 ' * 18}{ticks} 0")
    monkeypatch.setattr(os, "readlink", deny)
    assert outdated.is_replaced(loaded) is expected
