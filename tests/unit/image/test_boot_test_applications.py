"""How the script in a booted image waits for applications, and which ports need a name."""

import importlib.util
import json
from types import SimpleNamespace

import pytest

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image import boot_test
from tests.unit.acceptance.test_applications import CRASHED, DEAF, JOB, SERVES, Clock, host_with


@pytest.fixture
def script(monkeypatch):
    monkeypatch.setattr("sys.dont_write_bytecode", True)
    spec = importlib.util.spec_from_file_location("script", Workspace().packaging / "images/boot_test_applications.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.mark.parametrize(
    ("phases", "faults", "seconds"),
    [
        ([(1000, JOB), (500, DEAF), (1, SERVES)], {}, 1500),
        ([(10, CRASHED), (200, JOB), (10, CRASHED), (1, SERVES)], {}, 220),
        ([(200, JOB), (1, CRASHED)], {"shop": CRASHED[1]}, 290),
        ([(200, JOB), (1, DEAF)], {"shop": DEAF[1]}, 800),
        ([(1, JOB)], {"shop": f"after 30 minutes, {JOB[1]}"}, 1800),
    ],
    ids=["slow job", "second attempt", "crash after it", "deaf after it", "endless job"],
)
def test_the_work_of_the_unit_has_a_limit_of_its_own(script, phases, faults, seconds):
    script.time = clock = Clock()
    script.run = lambda *argv: host_with(clock, *phases).run(argv)
    assert script.await_serving(["shop"]) == faults
    assert clock.now == pytest.approx(seconds, abs=7)


def test_the_builder_knows_how_long_the_script_may_wait(script):
    assert boot_test.WORK_SECONDS == script.WORK_SECONDS


@pytest.mark.parametrize(
    ("key", "state"),
    [
        ("SERVICE_80_IGNORE", "skipped"),
        ("SERVICE_80_TCP_IGNORE", "skipped"),
        ("SERVICE_80-90_IGNORE", "skipped"),
        ("SERVICE_80_NAME", "broken"),
    ],
)
@pytest.mark.parametrize("is_label", [True, False])
def test_an_ignored_port_needs_no_name(script, key, state, is_label):
    config = {"Labels": {key: "1"}, "Env": None} if is_label else {"Labels": None, "Env": [f"{key}=1"]}
    container = {"Name": "/web", "Config": config, "NetworkSettings": {"Ports": {"80/tcp": [{"HostPort": "80"}]}}}
    script.ask = lambda _: {"services": [], "not_published": [{"container": "web", "reason": "a reason"}]}
    script.run = lambda *_: SimpleNamespace(stdout=json.dumps([container]))
    assert script.judge_names("shop", "consul")[0] == state
