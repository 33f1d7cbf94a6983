"""`./inv lint` refuses recorded times beyond a goal or a workflow's limit, and too many jobs for a pull request."""

import re

import pytest
import yaml

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace, write_text
from tools.runner.goals import LONG_SHARDS, complaint
from tools.runner.suites import EVERYTHING
from tools.runner.times import times_file, times_text

SEED = "CONSUL_DOCKER_HOST_TEST_SEED"
WORKFLOW = """
on: [{event}]
jobs:
  test:
    timeout-minutes: {limit}
    strategy: {{matrix: {{shard: {shards}, consul: "${{{{ fromJSON(inputs.consul || '[1, 2]') }}}}"}}}}
    steps: [{{run: sudo ./inv {command}}}]
"""


def minutes(count, each):
    return {f"debian-13 test_{number}.py": each * 60 for number in range(count)}


def complaint_about(root, short=(), long=(), **workflow):
    work = Workspace(root=root)
    write_text(times_file(work), times_text({name: {"a": 1} for name in EVERYTHING} | dict(short)))
    write_text(times_file(work, is_long=True), times_text(dict(long)))
    values = {"event": "pull_request", "limit": 60, "shards": [1], "command": "build"} | workflow
    write_text(root / ".github/workflows/check.yml", WORKFLOW.format(**values))
    return complaint(work)


@pytest.mark.parametrize(
    ("short", "long", "expected"),
    [
        ({"runs": {"./inv test": 300}, "install": minutes(8, 11), "deploy": minutes(8, 11)}, {}, "^$"),
        ({"runs": {"./inv test": 330}}, {}, r"^tests/times.toml: ./inv test takes 5.5 minutes, and the goal is 5; "),
        (
            {"install": minutes(15, 10)},
            {},
            r"^tests/times.toml: ./inv test --all takes 50.0 minutes, and the goal is 45",
        ),
        ({}, {"vm": minutes(122, 10)}, r"^tests/times-long.toml: ./inv test --long takes 610.2 minutes"),
        ({}, {"vm": minutes(1, 61)}, r"^tests/times-long.toml: one of 12 long shards takes 61.0 minutes"),
    ],
)
def test_a_recorded_time_beyond_its_goal_is_named(tmp_path, short, long, expected):
    assert re.search(expected, complaint_about(tmp_path, short, long))


@pytest.mark.parametrize(
    ("command", "needed"),
    [
        ("test.install", 20),
        ("test --strict --all", 20),
        ("test --all --shard $K/2", 10),
        ("test --long --suite install", 40),
        ("test.install --distro rocky-9 --long", 40),
        ("test.install --long --story test_15", 10),
    ],
)
def test_a_job_needs_twice_the_time_of_its_tests(tmp_path, command, needed):
    times = {"install": minutes(16, 5)}, {"install": minutes(16, 10)}
    assert complaint_about(tmp_path, *times, command=command, limit=2 * needed + 1) == ""
    refused = complaint_about(tmp_path, *times, command=command, limit=2 * needed - 1)
    assert refused.startswith(f".github/workflows/check.yml: job test: its tests take {needed} minutes")


@pytest.mark.parametrize(
    ("event", "shards", "is_refused"),
    [("pull_request", 10, False), ("pull_request", 11, True), ("schedule", 11, False)],
)
def test_a_pull_request_starts_at_most_20_jobs(tmp_path, event, shards, is_refused):
    refused = complaint_about(tmp_path, event=event, shards=list(range(shards)))
    assert refused == (".github/workflows: a pull request starts up to 22 jobs; run at most 20" if is_refused else "")


def test_the_nights_rotate_through_all_long_shards():
    text = (ROOT / ".github/workflows/30-nightly-long.yml").read_text()
    assert re.findall(r"% (\d+) \+ 1|--shard \S+/(\d+)", text) == [(str(LONG_SHARDS), ""), ("", str(LONG_SHARDS))]


@pytest.mark.parametrize(("is_release", "seed"), [("yes", ""), ("", "new")])
def test_only_the_nights_draw_a_new_seed(is_release, seed):
    workflow = yaml.safe_load((ROOT / ".github/workflows/30-nightly-long.yml").read_text())
    (script,) = [step["run"] for step in workflow["jobs"]["long"]["steps"] if "--shard" in step.get("run", "")]
    sudo = f"sudo() {{ case $1 in *{SEED}*) printenv {SEED} || : ;; esac; }}; unset {SEED}"
    assert run(["sh", "-c", f"{sudo}\n{script}"], env={"ALL": is_release, "TURN": "0"}).stdout.strip() == seed
