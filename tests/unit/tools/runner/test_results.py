"""Results: read from a record as pytest wrote it, also from a run that was killed."""

import sys
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.unit.kit import OWN_PLUGINS, report_line
from tools.runner.results import Case, Outcome, read_record, step_result

TESTS = """
import pytest

@pytest.fixture
def broken():
    raise ValueError("no machine")

@pytest.fixture
def dirty():
    yield
    raise ValueError("left over")

def test_good(): pass
def test_bad(): assert "bad" == "worse"
def test_error(broken): pass
def test_teardown(dirty): pass
@pytest.mark.skip(reason="not today")
def test_skipped(): pass
@pytest.mark.needs("actionlint")
def test_lacking(broken): pass
@pytest.mark.needs_consul("acl.tokens.dns")
def test_newer(broken): pass
"""
SEQUENCE = "import pytest\npytestmark = pytest.mark.sequence\ndef test_step(): pass\n"


@pytest.fixture(scope="module", params=[(), pytest.param(("-n", "2"), marks=pytest.mark.slow)], ids=["alone", "xdist"])
def cases(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Case]:
    """Return the tests of a real run of pytest with the project's plugin, in one process and with workers."""
    folder = tmp_path_factory.mktemp("run")
    (folder / "test_sample.py").write_text(TESTS)
    (folder / "test_sequence.py").write_text(SEQUENCE)
    (folder / "test_broken.py").write_text("import nothing_of_this_name\n")
    record = folder / "record.jsonl"
    plugins = [
        "-p",
        "xdist",
        "-p",
        "tests.support.sequence",
        "-p",
        "tests.support.needs",
        "-p",
        "pytest_reportlog.plugin",
        "-p",
        "no:cacheprovider",
        "--continue-on-collection-errors",
    ]
    environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}", "XDG_CACHE_HOME": str(folder), **OWN_PLUGINS}
    environment["CONSUL_DOCKER_HOST_TEST_CONSUL"] = "1.14.11"
    argv = ["-m", "pytest", "-q", f"--rootdir={folder}", *plugins, f"--report-log={record}", *request.param, "."]
    done = run([sys.executable, *argv], cwd=folder, env=environment, check=False)
    assert record.read_text(), done.output
    return {case.name: case for case in read_record(record, "unit")}


@pytest.mark.slow
def test_each_case_has_its_outcome_and_reason(cases: dict[str, Case]) -> None:
    outcomes = {name.rpartition("::")[2]: case.outcome for name, case in cases.items()}
    assert outcomes == {
        "test_good": Outcome.passed,
        "test_bad": Outcome.failed,
        "test_error": Outcome.error,
        "test_teardown": Outcome.error,
        "test_skipped": Outcome.skipped,
        "test_lacking": Outcome.skipped,
        "test_newer": Outcome.skipped,
        "test_step": Outcome.passed,
        "test_broken.py": Outcome.error,
    }
    bad = cases["test_sample.py::test_bad"]
    assert bad.reason.startswith("AssertionError: assert 'bad' == 'worse'")
    assert [case.needs for case in cases.values() if case.needs] == [["actionlint"]]
    assert cases["test_sample.py::test_error"].reason == "ValueError: no machine"
    assert cases["test_sample.py::test_skipped"].reason == "not today"
    assert cases["test_sample.py::test_newer"].reason == "needs Consul 1.17"
    assert cases["test_broken.py"].reason.startswith("ImportError")


def test_a_step_of_a_sequence_is_not_alone(cases: dict[str, Case]) -> None:
    assert [name for name, case in cases.items() if not case.is_alone] == ["test_sequence.py::test_step"]


def test_a_killed_run_leaves_what_it_had_done_and_its_last_case_is_an_error(tmp_path: Path) -> None:
    text = report_line("t.py::a", "passed", "setup")
    (tmp_path / "record").write_text(f"{text}\n{text[:20]}")
    (case,) = read_record(tmp_path / "record", "unit")
    assert (case.outcome, case.reason) == (Outcome.error, "did not finish: the run ended before it")
    assert read_record(tmp_path / "nothing", "unit") == ()


def test_a_step_without_pytest_has_a_case_for_each_part() -> None:
    result = step_result("lint", 12.0, {"ruff check": "", "mypy": "\na.py:1: error\nmore"})
    assert [(each.name, each.outcome, each.reason) for each in result.cases] == [
        ("ruff check", Outcome.passed, ""),
        ("mypy", Outcome.failed, "a.py:1: error"),
    ]
