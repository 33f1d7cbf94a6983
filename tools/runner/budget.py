"""Record how long `./inv test` took, set-up included, and compare that with its budget."""

import json
import os
import time
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say, table
from consul_docker_host.core.workspace import Workspace, write_text
from tools.runner.times import read_run, results_folder

WARM, COLD, WHOLE = "warm", "cold", "whole"
TITLES = {WARM: "./inv test, warm cache", COLD: "./inv test, cold cache", WHOLE: "./inv test --all"}
# Seconds on two quiet cores.
BUDGET = {WARM: 5 * 60, COLD: 20 * 60, WHOLE: 45 * 60}


def seconds_since_start() -> float:
    """Return the age of this process, which began as the launcher and may have created .venv."""
    # Field 22 of proc_pid_stat(5); the second one is a name that may contain spaces.
    ticks = int(Path("/proc/self/stat").read_text().rpartition(")")[2].split()[19])
    return time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")


def record(work: Workspace, kind: str, *, seconds: float, not_run: int) -> None:
    """Record a run that passed, with the number of tests that this machine could not run."""
    write_text(results_folder(work) / f"{kind}.json", json.dumps({"seconds": seconds, "not_run": not_run}) + "\n")


def compare(work: Workspace) -> None:
    """Print the last run of each kind beside its budget; BuildError if one took longer."""
    runs = {kind: run for kind in TITLES if (run := read_run(work, kind))}
    if not runs:
        raise BuildError("no run has passed in this checkout yet", hint="run ./inv test, then this again")
    rows, over = [], []
    for kind, run in runs.items():
        seconds, allowed = run["seconds"], BUDGET.get(kind)
        goal = (f"{allowed} s", f"{seconds / allowed:.2f}") if allowed else ("", "")
        note = f"{run['not_run']} not run" if run.get("not_run") else ""
        rows.append((TITLES[kind], f"{seconds:.0f} s", *goal, note))
        if allowed and seconds > allowed:
            over.append(TITLES[kind])
    for line in table(("run", "took", "budget", "ratio", ""), rows):
        say(line.rstrip())
    if over:
        raise BuildError(f"over budget: {'; '.join(over)}", hint="the budget holds for two quiet cores")
