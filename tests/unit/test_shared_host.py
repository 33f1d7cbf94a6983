"""Of the tests that share a host, only the one that leaves it unhealthy fails."""

import subprocess
import sys

import pytest

from consul_docker_host.core.workspace import ROOT

SCENARIO = """
import pytest

@pytest.fixture(scope="module")
def host():
    return []

@pytest.fixture
def checked(host):
    yield
    assert "fault" not in host

def test_fails(host):
    host.append("fault")
    assert False

def test_gets_a_new_host(host):
    assert host == []

def test_leaves_a_fault(host, checked):
    host.append("fault")

def test_gets_another_host(host):
    assert host == []
    host.append("file")

def test_shares_it(host):
    assert host == ["file"]
"""


@pytest.mark.parametrize(
    ("mark", "results"), [("", "F..E.."), ("pytestmark = pytest.mark.sequence", "FF.EFF")], ids=["plain", "sequence"]
)
def test_a_host_is_replaced_after_a_fault_except_in_a_sequence(tmp_path, monkeypatch, mark, results):
    (tmp_path / "test_scenario.py").write_text(SCENARIO + mark)
    monkeypatch.setenv("PYTHONPATH", f"{ROOT}:{ROOT}/packaging")
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    argv = [sys.executable, "-m", "pytest", "-q", "--color=no", "-p", "tests.install.shared_host"]
    output = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, check=False).stdout
    assert output.split()[0] == results, output
