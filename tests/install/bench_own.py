"""How long `cdh test` takes in a new project with a warm cache, with its build; `./inv bench.own` runs this file."""

import os
import statistics
import sys
import time

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from tests.support.figures import counted, tell

GOAL_SECONDS = 25
CDH_TEST = """
from pathlib import Path
from consul_docker_host.commands.acceptance import run_acceptance
from consul_docker_host.core.invocation import Invocation, started_as
with started_as(Invocation(command="cdh", project=Path.cwd())):
    run_acceptance()
"""


@pytest.mark.timeout(3600)
def test_the_time_of_cdh_test(tmp_path_factory, rounds):
    environment = {**os.environ, "PYTHONPATH": f"{ROOT}/packaging:{ROOT}", VARIABLE: VERSION}
    taken = []
    for _ in counted(rounds + 1, "cdh test"):  # the first one fills the cache
        project, begin = tmp_path_factory.mktemp("project"), time.monotonic()
        done = run([sys.executable, "-c", CDH_TEST], cwd=project, env=environment, timeout=3000)
        taken.append(time.monotonic() - begin)
        assert " passed, 0 failed" in done.stdout
    what = "`cdh test` on Debian 13 with a warm cache, build included"
    tell(what, f"{statistics.median(taken[1:]):.0f} s", f"<= {GOAL_SECONDS} s")
