"""docs/figures.toml: what the benchmarks measured last, with the day and the machine, for the performance page."""

import json
import re
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from pydantic import BaseModel

from consul_docker_host.core.workspace import Workspace

HEAD = """\
# What the benchmarks measured last. `./inv bench.record` writes this file, and `./inv docs` puts it into
# docs/concepts/performance.md.
"""
NUMBER = re.compile(r"-?\d+(?:\.\d+)?")


class Figure(NamedTuple):
    """What was measured, its value, and its goal, if any: the most that it may be, or the least after ``>``."""

    subject: str
    value: str
    goal: str

    @property
    def meets_goal(self) -> bool:
        """Whether the first number of the value is within the goal."""
        value, goal = (float(NUMBER.findall(text.replace(",", ""))[0]) for text in (self.value, self.goal))
        return value >= goal if self.goal.startswith(">") else value <= goal


class Bar(NamedTuple):
    """One of the values that are compared under the title ``chart``."""

    chart: str
    name: str
    value: float


class Table(NamedTuple):
    """Rows of results, the first with the columns' heads."""

    rows: tuple[tuple[str, ...], ...]


type Measured = Figure | Bar | Table


class Benchmark(BaseModel):
    """The last run of a task, which took ``seconds``, with this ``version`` of the package and this ``consul``."""

    day: str
    version: str
    machine: str
    consul: str
    rounds: int
    seconds: int
    figures: tuple[Figure, ...] = ()
    bars: tuple[Bar, ...] = ()
    tables: tuple[Table, ...] = ()


def number(value: float) -> str:
    """Return a value with three significant digits, or as a whole number from 100 on."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def figures_file(work: Workspace) -> Path:
    """Return the committed file."""
    return work.root / "docs" / "figures.toml"


def read_benchmarks(work: Workspace) -> dict[str, Benchmark]:
    """Return the recorded benchmarks by their tasks."""
    return {task: Benchmark(**table) for task, table in tomllib.loads(figures_file(work).read_text()).items()}


def benchmarks_text(benchmarks: Mapping[str, Benchmark]) -> str:
    """Return the file's text."""
    lines = [HEAD]
    for task, benchmark in sorted(benchmarks.items()):
        lines.append(f"[{json.dumps(task)}]")
        for key, value in benchmark.model_dump(mode="json", exclude_defaults=True).items():
            if isinstance(value, list):
                lines += [f"{key} = [", *(f"    {json.dumps(row, ensure_ascii=False)}," for row in value), "]"]
            else:
                lines.append(f"{key} = {json.dumps(value)}")
        lines.append("")
    return "\n".join(lines)
