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

GOAL_SECONDS, WITH_DRILLS_SECONDS = 45, 300
CDH_TEST = """
import sys
from pathlib import Path
from consul_docker_host.commands.acceptance import run_acceptance
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.settings.sources import Given, project_file
with started_as(Invocation(command="cdh", project=Path.cwd())):
    run_acceptance(settings=Given(found=project_file()), drills="--drills" in sys.argv)
"""


@pytest.mark.timeout(3600)
@pytest.mark.parametrize(("options", "goal"), [((), GOAL_SECONDS), (("--drills",), WITH_DRILLS_SECONDS)])
def test_the_time_of_cdh_test(tmp_path_factory, rounds, engine, options, goal):
    environment = {**os.environ, "PYTHONPATH": f"{ROOT}/packaging:{ROOT}", VARIABLE: VERSION}
    command, taken = " ".join(("cdh test", *options)), []
    # The first round fills the cache, also for the drills.
    for _ in counted(rounds + (not options), command):
        project = tmp_path_factory.mktemp("project")
        save_image(engine, project / "shop.tar")
        write(project, application("shop"))
        begin = time.monotonic()
        done = run([sys.executable, "-c", CDH_TEST, *options], cwd=project, env=environment, timeout=3000)
        taken.append(time.monotonic() - begin)
        assert " passed, 0 failed" in done.stdout
        assert "not tested: test_application" not in done.stdout
        assert done.stdout.count("note: test_drill_") == (4 if options else 0)
    what = f"`{command}` with two hosts and one application, on Debian 13 with a warm cache, build included"
    tell(what, f"{statistics.median(taken[-rounds:]):.0f} s", f"<= {goal} s")
