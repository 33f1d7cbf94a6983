"""A failed check of `cdh test` fits a terminal, and loses no word."""

import sys

import pytest

from consul_docker_host.acceptance import SCRIPTS
from consul_docker_host.acceptance.report import Report
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT

CAUSE = " ".join(f"word{number}" for number in range(60))
CHECKS = f"""
import pytest

@pytest.fixture
def broken():
    pytest.fail("{CAUSE}", pytrace=False)

def test_fails():
    print("journal: {CAUSE}")
    raise AssertionError("{CAUSE}")

def test_has_an_error(broken):
    pass
"""


@pytest.mark.parametrize("ci", ["", "true"])
def test_a_failure_fits_100_columns_and_the_report_has_it_unbroken(tmp_path, ci):
    (tmp_path / "checks.py").write_text(CHECKS)
    arguments = ["-c", SCRIPTS / "pytest.ini", "--rootdir=.", "--junitxml=run.xml", "checks.py"]
    environment = {"PYTHONPATH": str(ROOT / "packaging"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "CI": ci}
    ran = run([sys.executable, "-Bm", "pytest", *map(str, arguments)], cwd=tmp_path, env=environment, check=False)

    assert [line for line in ran.stdout.splitlines() if len(line) > 100 and "run.xml" not in line] == []
    words = " ".join(ran.stdout.split())
    assert f"AssertionError: {CAUSE}" in words
    assert f"___ {CAUSE}" in words
    assert f"--- journal: {CAUSE}" in words
    assert "FAILED checks.py::test_fails - AssertionError: word0" in ran.stdout
    report = Report("debian-13")
    report.add_run(tmp_path / "run.xml", code=1, title="checks")
    assert f"  FAILED: test_fails: {CAUSE}" in report.lines()
