"""A run of the tests uses the Consul that it names, whatever else the cache and the PATH have."""

import os
import sys
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, cache_folder, cache_path
from consul_docker_host.testbed import tools
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, consul_folder
from consul_docker_host.verify.parsers import PARSERS
from tests.host.conftest import FakeHost
from tests.support.tested_consul import assert_version
from tests.unit.kit import fake_program, path_with
from tools.commands import test as commands
from tools.runner import suites
from tools.runner.choices import Choice
from tools.runner.results import Case, SuiteResult
from tools.runner.summary import conclude

OTHER = "9.8.7"
SAMPLE = """
import subprocess
from tests.host.judge import consul_program

def test_it():
    for program in (consul_program(), "consul"):
        assert subprocess.check_output([program, "version"], text=True) == "Consul v9.8.7\\n"
"""


def fake_consul(folder: Path, version: str) -> Path:
    return fake_program(folder, "consul", f'echo "$1" >>"$0.calls"; echo Consul v{version}')


@pytest.fixture(autouse=True)
def _others(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_consul(cache_folder("bin"), "1.0.1")
    monkeypatch.setenv("PATH", path_with(fake_consul(tmp_path / "bin", "1.0.2").parent))


@pytest.mark.parametrize(
    ("cached", "said"), [(OTHER, "1 passed"), ("1.0.3", f"is not Consul {OTHER}, but 1.0.3"), ("", "1 skipped")]
)
@pytest.mark.slow
def test_a_suite_runs_the_named_consul_or_none(tmp_path: Path, cached: str, said: str) -> None:
    if cached:
        fake_consul(consul_folder(OTHER), cached)
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    environment = {VARIABLE: OTHER, "PYTHONPATH": f"{ROOT}/packaging:{ROOT}"}
    environment |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONDONTWRITEBYTECODE": "1"}
    argv = [sys.executable, "-m", "pytest", "-q", "-p", "tests.support.needs", "test_sample.py"]
    assert said in run(argv, cwd=tmp_path, env=environment, check=False).output


def test_the_tested_build_is_validated_by_the_pinned_consul(plan, monkeypatch: pytest.MonkeyPatch) -> None:
    pinned = fake_consul(consul_folder(), VERSION)
    (parser,) = (each for each in PARSERS if each.program == "consul")
    monkeypatch.delenv(VARIABLE, raising=False)
    monkeypatch.setattr(suites, "install_tools", lambda *_, **__: tools.install(["consul"]))
    monkeypatch.setattr(suites, "run_suites", lambda *_, **__: [])
    monkeypatch.setattr(commands, "build_into", lambda *_, **__: parser.validate(plan))
    commands.run_smoke_tests()
    assert [path.resolve() for path in cache_path().rglob("consul.calls")] == [
        cache_path("bin", VERSION, "consul.calls").resolve()
    ]
    assert cache_path("bin", VERSION, "consul").resolve() == pinned.resolve()
    assert VARIABLE not in os.environ


def test_a_machine_with_another_consul_fails_its_test(tmp_path: Path) -> None:
    machine = FakeHost(root=tmp_path, fakes=tmp_path / "bin")
    with pytest.raises(AssertionError, match=rf"has Consul 1\.0\.2, but the tests run {VERSION}"):
        assert_version(machine, image=str(tmp_path))
    fake_consul(machine.fakes, VERSION)
    assert_version(machine, image=str(tmp_path))


def test_the_summary_names_the_consul_that_ran(capsys: pytest.CaptureFixture[str]) -> None:
    def summary(suite: str) -> list[str]:
        conclude([SuiteResult(suite=suite, cases=(Case(suite=suite, name="a"),), seconds=1)], Choice(), seconds=1)
        return capsys.readouterr().out.splitlines()[1:]

    assert summary("unit") == [f"== Consul {VERSION} is missing", "1 passed, 0 failed, 0 skipped"]
    fake_consul(consul_folder(), VERSION)
    assert summary("unit") == [f"== tested with Consul {VERSION}", "1 passed, 0 failed, 0 skipped"]
    assert summary("lint") == ["1 passed, 0 failed, 0 skipped"]
