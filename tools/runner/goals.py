"""Check the recorded times of the tests against their goals, and against the time limits of the workflows' jobs."""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import yaml

from consul_docker_host.core.workspace import Workspace
from tools.runner import budget
from tools.runner.choices import DEFAULT
from tools.runner.shards import HOUR, file_of, seconds_of, shard_seconds
from tools.runner.suites import EVERYTHING, SUITES, workers_of_suites
from tools.runner.times import PLAIN, RUNS, Times, read_times

LONG_SECONDS = 10 * HOUR
# As many shards as the nightly workflow has; none may take more than an hour.
LONG_SHARDS = 12
MOST_JOBS = 20
# GitHub's limit for a job that names none.
JOB_MINUTES = 360
COMMAND = re.compile(r"\./inv test(?:\.(?P<suite>\w+))?(?P<options> .*)?$", re.MULTILINE)
REMEDY = "make tests faster or mark them `long`, then record the times again as CONTRIBUTING.md describes"


def complaint(work: Workspace) -> str:
    """Return a line for each goal or limit that the recorded times exceed; empty if there is none."""
    short, long = read_times(work), read_times(work, is_long=True)
    lines = list(exceeded_goals(short, long))
    jobs = 0
    for path in sorted(work.root.glob(".github/workflows/*.yml")):
        workflow = yaml.safe_load(path.read_text())
        lines += (f"{path.relative_to(work.root)}: {line}" for line in exceeded_limits(workflow, short, long))
        jobs += pull_request_jobs(workflow)
    if jobs > MOST_JOBS:
        lines.append(f".github/workflows: a pull request starts up to {jobs} jobs; run at most {MOST_JOBS}")
    return "\n".join(lines)


def exceeded_goals(short: Times, long: Times) -> Iterator[str]:
    """Yield a line for each command that takes longer than its goal."""
    figures = (
        ("times.toml", PLAIN, short.get(RUNS, {}).get(PLAIN, 0.0), budget.BUDGET[budget.WARM]),
        ("times.toml", "./inv test --all", side_by_side(short), budget.BUDGET[budget.WHOLE]),
        ("times-long.toml", "./inv test --long", longest_shard(long, EVERYTHING, 1), LONG_SECONDS),
        ("times-long.toml", f"one of {LONG_SHARDS} long shards", longest_shard(long, EVERYTHING, LONG_SHARDS), HOUR),
    )
    for file, what, seconds, goal in figures:
        if seconds > goal:
            yield f"tests/{file}: {what} takes {seconds / 60:.1f} minutes, and the goal is {goal / 60:g}; {REMEDY}"


def side_by_side(times: Times) -> float:
    """Return the seconds of --all: its steps, and then the suites two at a time, the longest first."""
    workers = workers_of_suites(at_once=2)
    seconds = {name: seconds_of(_groups(times, [name]), times, workers) for name in EVERYTHING}
    lanes = [0.0, 0.0]
    for each in sorted((seconds[name] for name in SUITES), reverse=True):
        lanes[lanes.index(min(lanes))] += each
    return max(lanes) + sum(each for name, each in seconds.items() if name not in SUITES)


def longest_shard(times: Times, suites: Sequence[str], count: int) -> float:
    """Return the seconds of the longest of ``count`` shards of these suites."""
    return max(shard_seconds(_groups(times, suites), times, workers_of_suites(), count))


def _groups(times: Times, suites: Sequence[str]) -> list[tuple[str, str]]:
    return [(suite, group) for suite in suites for group in sorted(times.get(suite, {}))]


def exceeded_limits(workflow: Mapping[Any, Any], short: Times, long: Times) -> Iterator[str]:
    """Yield a line for each job whose tests need more than half of its time limit; set-up gets the other half."""
    for name, job in workflow["jobs"].items():
        commands = [found for step in job.get("steps", ()) for found in COMMAND.finditer(step.get("run", ""))]
        seconds = sum(command_seconds(each["suite"] or "", each["options"] or "", short, long) for each in commands)
        limit = job.get("timeout-minutes", JOB_MINUTES)
        if seconds > limit * 60 / 2:
            reason = f"its tests take {seconds / 60:.0f} minutes, more than half of its limit of {limit}"
            yield f"job {name}: {reason}; give it more shards, or raise timeout-minutes"


def command_seconds(suite: str, options: str, short: Times, long: Times) -> float:
    """Return the seconds of `./inv test` or `./inv test.SUITE`; with --shard those of the longest shard."""
    times = long if "--long" in options else short
    listed, shards = re.search(r"--suite[ =]([\w,]+)", options), re.search(r"--shard[ =]\S*/(\d+)", options)
    suites: Sequence[str] = EVERYTHING if re.search("--all|--long|--shard", options) else DEFAULT
    if suite or listed:
        suites = listed[1].split(",") if listed else [suite]
    if story := re.search(r"--story[ =](\w+)", options):
        times = {name: {key: each for key, each in groups.items() if story[1] in key} for name, groups in times.items()}
    if "--distro" in options:
        times = {name: on_one_distribution(groups) for name, groups in times.items()}
    # test.consul is no suite, and has no recorded time.
    return longest_shard(times, suites, int(shards[1]) if shards else 1) if set(suites) <= set(times) else 0.0


def on_one_distribution(groups: Mapping[str, float]) -> dict[str, float]:
    """Return the seconds of each file, on the distribution where it takes longest."""
    files: dict[str, float] = {}
    for group, seconds in groups.items():
        file = file_of(group)
        files[file] = max(files.get(file, 0.0), seconds)
    return files


def pull_request_jobs(workflow: Mapping[Any, Any]) -> int:
    """Return how many jobs a pull request can start in a workflow."""
    # YAML reads the key "on" as true.
    if "pull_request" not in workflow[True]:
        return 0
    jobs = (job for job in workflow["jobs"].values() if job.get("if") != "github.event_name != 'pull_request'")
    return sum(math.prod(map(_values, job.get("strategy", {}).get("matrix", {}).values())) for job in jobs)


def _values(axis: list[object] | str) -> int:
    """Return the length of a list, or of the one that an expression has for a run without inputs."""
    return len(yaml.safe_load(axis[axis.index("[") : axis.rindex("]") + 1]) if isinstance(axis, str) else axis)
