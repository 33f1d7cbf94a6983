"""The JUnit reports of `./inv test`, from a real pytest and from steps without one."""

import xml.etree.ElementTree as ET

from consul_docker_host.core.workspace import Workspace
from devtools.runner import suites
from devtools.runner.choices import Choice
from devtools.runner.junit import write_junit
from devtools.runner.results import step_result

TESTS = """
from pathlib import Path
def test_good(): pass
def test_bad(): assert False
def test_flaky():
    if not Path("seen").exists():
        Path("seen").touch()
        raise ValueError("the first time")
"""


def suite_in(path):
    return ET.parse(path).getroot()[0]  # noqa: S314 - our own


def test_a_step_s_complaint_is_a_failure_whatever_characters_it_has(tmp_path):
    suite = suite_in(write_junit(tmp_path, step_result("lint", 2.0, {"ruff": "", "mypy": "\x1b[1m<a> & ü\x00"})))
    assert [suite.get(key) for key in ("name", "tests", "failures", "errors")] == ["lint", "2", "1", "0"]
    assert suite.find("testcase[@name='mypy']/failure").text == "\ufffd[1m<a> & ü\ufffd"


def test_what_passes_in_a_retry_is_no_failure_in_the_report(tmp_path, monkeypatch):
    (tmp_path / "tests/sample").mkdir(parents=True)
    (tmp_path / "tests/sample/test_x.py").write_text(TESTS)
    (tmp_path / "conftest.py").write_text("def pytest_addoption(parser): parser.addoption('--part')")
    monkeypatch.setattr(suites, "lacking", lambda _: [])
    monkeypatch.setattr(suites, "environment_of", lambda *_: {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})
    sample, choice = suites.Suite(name="sample", folders=("sample",)), Choice(junit=tmp_path / "new", retries=1)
    result = suites.run_suite(Workspace(root=tmp_path), sample, choice=choice, args="-p pytest_reportlog.plugin")
    assert [story.name for story in result.flaky] == ["tests/sample/test_x.py::test_flaky"]
    suite = suite_in(tmp_path / "new/TEST-sample.xml")
    assert [suite.get(key) for key in ("name", "tests", "failures")] == ["sample", "3", "1"]
    assert suite.find("testcase[failure]").get("name") == "test_bad"
    assert suite.find("testcase[failure]").get("file") == "tests/sample/test_x.py"
    assert "the first time" in suite.find("testcase[@name='test_flaky']/system-out").text
