"""A run of the real pytest in which no test ran does not pass, and still names what is missing."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from tools.runner import suites
from tools.runner.choices import Choice
from tools.runner.summary import NOTHING_RAN

GOOD = "def test_good(): pass\n"
LACKING = "import pytest\n@pytest.mark.needs('actionlint')\ndef test_lacking(): pass\n"
SKIPPED = "import pytest\n@pytest.mark.skip(reason='not today')\ndef test_skipped(): pass\n"


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Give a checkout whose unit suite has one passing test, on a machine with an empty cache."""
    work = Workspace(root=tmp_path)
    (tmp_path / "tests/sample").mkdir(parents=True)
    write_tests(work, GOOD)
    monkeypatch.setattr(suites, "Workspace", lambda: work)
    monkeypatch.setitem(suites.SUITES, "unit", suites.Suite(name="unit", folders=("sample",)))
    environment = {**Workspace().bytecode, "XDG_CACHE_HOME": str(tmp_path / "cache")}
    monkeypatch.setattr(suites, "environment_of", lambda *_: environment)
    monkeypatch.setenv("PYTHONPATH", f"{ROOT}/packaging:{ROOT}")
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_PLUGINS", "pytest_reportlog.plugin,tests.support.needs")
    return work


def write_tests(work, text):
    (work.root / "tests/sample/test_a.py").write_text(text)


@pytest.mark.parametrize(
    "option",
    ["--setup-only", *(pytest.param(each, marks=pytest.mark.slow) for each in ("--setup-plan", "--co", "--fixtures"))],
)
def test_an_option_that_runs_no_test_fails_the_run_although_lint_has_passed(project, option):
    (project.root / "pytest.ini").write_text(f"[pytest]\naddopts = {option}\n")
    with pytest.raises(BuildError, match=NOTHING_RAN):
        suites.run_suites(["lint", "unit"], steps={"lint": lambda: {"mypy": ""}}, choice=Choice(), args={})


def test_a_collection_names_what_its_tests_would_lack(project, monkeypatch, capsys):
    write_tests(project, LACKING + GOOD)
    monkeypatch.setenv("PYTEST_ADDOPTS", "--collect-only")
    with pytest.raises(BuildError, match="--strict requires"):
        suites.run_suites(["unit"], steps={}, choice=Choice(is_strict=True), args={})
    assert "test_lacking (needs actionlint)" in capsys.readouterr().out


@pytest.mark.slow
def test_a_run_of_skipped_tests_fails(project):
    write_tests(project, SKIPPED)
    with pytest.raises(BuildError, match="no test could run"):
        suites.run_suites(["unit"], steps={}, choice=Choice(), args={})


@pytest.mark.slow
def test_a_failure_of_suites_that_run_side_by_side_has_the_command_that_repeats_it(project, monkeypatch):
    write_tests(project, "import pytest\n@pytest.mark.parametrize('n', [1])\ndef test_bad(n): assert 0\n")
    monkeypatch.setitem(suites.SUITES, "package", suites.Suite(name="package", folders=("sample",)))
    with pytest.raises(BuildError, match=r"failed: unit \(1\), package \(1\)") as failed:
        suites.run_suites(["unit", "package"], steps={}, choice=Choice(at_once=2), args={})
    assert "./inv test.unit --args='tests/sample/test_a.py::test_bad[1]'" in failed.value.hint
