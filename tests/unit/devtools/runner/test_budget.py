"""The last runs are compared with the budget, as ratios."""

import sys

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from devtools.runner.budget import COLD, WARM, WHOLE, compare, record


def test_each_kind_of_run_is_shown_beside_its_budget(tmp_path, capsys):
    work = Workspace(root=tmp_path)
    for kind, seconds, not_run in ((WARM, 240, 0), (COLD, 900, 7), (WHOLE, 3000, 0)):
        record(work, kind, seconds=seconds, not_run=not_run)
    compare(work)
    assert [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()[1:]] == [
        "./inv test, warm cache 240 s 480 s 0.50",
        "./inv test, cold cache 900 s 1200 s 0.75 7 not run",
        "./inv test --all 3000 s",
    ]
    record(work, WARM, seconds=481, not_run=0)
    with pytest.raises(BuildError, match=r"^over budget: \./inv test, warm cache\n"):
        compare(work)


def test_without_a_run_the_command_for_one_is_named(tmp_path):
    with pytest.raises(BuildError, match=r"\n  run \./inv test, "):
        compare(Workspace(root=tmp_path))


def test_the_launcher_s_time_counts():
    code = "from devtools.runner.budget import seconds_since_start; print(seconds_since_start())"
    argv = ["sh", "-c", 'sleep 1; exec "$@"', "sh", sys.executable, "-c", code]
    assert 1 <= float(run(argv, cwd=ROOT / "packaging", timeout=60).stdout) <= 60
