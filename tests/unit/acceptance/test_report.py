"""The summary and the JUnit report."""

import sys
import xml.etree.ElementTree as ET

import pytest

from consul_docker_host.acceptance.consul import Consul
from consul_docker_host.acceptance.report import Report
from consul_docker_host.acceptance.runner import PLUGIN
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from tests.unit.kit import OWN_PLUGINS

RUN = """<testsuites><testsuite>
<testcase classname="checks" name="a" time="1"><properties><property name="note" value="how"/></properties></testcase>
<testcase classname="checks" name="b" time="2"><skipped message="why"/></testcase>
</testsuite></testsuites>"""


def test_the_summary_has_notes_skips_and_a_run_that_wrote_nothing(tmp_path):
    (tmp_path / "run.xml").write_text(RUN)
    report = Report("debian-13", Consul(program=tmp_path, version="1.14.11", instead_of="2.1 of consul.version"))
    report.add_run(tmp_path / "run.xml", code=0, title="checks")
    report.add_run(tmp_path / "missing.xml", code=4, title="own tests")
    assert list(report.lines()) == [
        "debian-13: 1 passed, 1 failed, 1 not tested",
        "  note: a: how",
        "  not tested: b: why",
        "  FAILED: own tests: pytest exited with 4",
    ]
    report.write(tmp_path / "all.xml")
    suite = ET.parse(tmp_path / "all.xml").getroot()[0]  # noqa: S314
    assert [suite.get(name) for name in ("tests", "failures", "errors", "skipped")] == ["3", "0", "1", "1"]
    named = {each.get("name"): each.get("value") for each in suite.find("properties")}
    assert named == {"consul": "1.14.11", "consul_instead_of": "2.1 of consul.version"}


def test_the_summary_ends_with_the_failures_and_their_causes(tmp_path):
    failure = '<testcase name="c"><failure message="Failed: a.service has failed&#10;  no licence"/></testcase>'
    (tmp_path / "run.xml").write_text(RUN.replace("<testsuite>", f"<testsuite>{failure}"))
    report = Report("debian-13")
    report.add_run(tmp_path / "run.xml", code=1, title="checks")
    assert list(report.lines())[-3:] == [
        "  not tested: b: why",
        "  FAILED: c: a.service has failed",
        "      no licence",
    ]


def test_a_message_that_pytest_has_cut_is_taken_from_its_report(tmp_path):
    cut = "a&#10;[+1 more lines; full report in element text]"
    failure = f'<testcase name="c"><failure message="{cut}">in c\nE   AssertionError: a\nE   b</failure></testcase>'
    (tmp_path / "run.xml").write_text(f"<testsuite>{failure}</testsuite>")
    report = Report("debian-13")
    report.add_run(tmp_path / "run.xml", code=1, title="checks")
    assert list(report.lines())[1:] == ["  FAILED: c: a", "    b"]


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--setup-only", "--setup-plan", "--collect-only"])
def test_own_tests_that_pytest_does_not_run_have_not_passed(tmp_path, option):
    (tmp_path / "test_own.py").write_text("def test_good(): pass\n")
    argv = [sys.executable, "-m", "pytest", "-p", PLUGIN, option, "--junitxml=run.xml"]
    environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode, **OWN_PLUGINS}
    done = run(argv, cwd=tmp_path, env=environment, check=False)
    report = Report("debian-13")
    report.add_run(tmp_path / "run.xml", code=done.returncode, title="own tests")
    counts, failure = report.lines()
    assert counts == "debian-13: 0 passed, 1 failed, 0 not tested"
    assert option in failure
