"""A file that fills the machine runs while no other worker runs a test."""

import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, write_text
from tests.support.schedule import ALONE
from tests.unit.kit import OWN_PLUGINS

TEST = """
import pathlib, time

def test_nothing_else_runs():
    marker = pathlib.Path(f"{__name__}.running")
    marker.touch()
    time.sleep(1)
    running = list(pathlib.Path().glob("*.running"))
    marker.unlink()
    assert running == [marker]
"""


@pytest.mark.slow
@pytest.mark.parametrize("file", sorted(ALONE))
def test_no_test_runs_beside_a_file_that_needs_the_machine(tmp_path, file):
    assert (ROOT / file).exists()
    for name in (file, "tests/install/test_other.py"):
        write_text(tmp_path / name, TEST)
    argv = [sys.executable, "-m", "pytest", "-p", "xdist", "-p", "tests.conftest", "-p", "tests.support.schedule"]
    environment = {**OWN_PLUGINS, "PYTHONPATH": f"{ROOT}:{ROOT}/packaging"}
    done = run([*argv, "-n", "2", "-o", "timeout=60", "-p", "timeout"], cwd=tmp_path, env=environment)
    assert "2 passed" in done.stdout
