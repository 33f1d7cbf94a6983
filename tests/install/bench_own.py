"""How long `cdh test` takes with one small application, warm, with its build; `./inv bench.own` runs this file."""

import os
import statistics
import sys
import time

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from tests.install.own_kit import application, save_image, write
from tests.support.figures import counted, tell

GOAL_SECONDS = 45
CDH_TEST = """
from pathlib import Path
from consul_docker_host.commands.acceptance import run_acceptance
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.settings.sources import Given, project_file
with started_as(Invocation(command="cdh", project=Path.cwd())):
    run_acceptance(settings=Given(found=project_file()))
"""


@pytest.mark.timeout(3600)
def test_the_time_of_cdh_test(tmp_path_factory, rounds, engine):
    environment = {**os.environ, "PYTHONPATH": f"{ROOT}/packaging:{ROOT}", VARIABLE: VERSION}
    taken = []
    for _ in counted(rounds + 1, "cdh test"):  # the first one fills the cache
        project = tmp_path_factory.mktemp("project")
        save_image(engine, project / "shop.tar")
        write(project, application("shop"))
        begin = time.monotonic()
        done = run([sys.executable, "-c", CDH_TEST], cwd=project, env=environment, timeout=3000)
        taken.append(time.monotonic() - begin)
        assert " passed, 0 failed" in done.stdout
        assert "not tested: test_application" not in done.stdout
    what = "`cdh test` with two hosts and one application, on Debian 13 with a warm cache, build included"
    tell(what, f"{statistics.median(taken[1:]):.0f} s", f"<= {GOAL_SECONDS} s")
