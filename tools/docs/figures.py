"""docs/figures.toml: what the benchmarks measured last, with the day and the machine, for the performance page."""

import json
import re
import tomllib
from collections.abc import Iterable, Mapping
from dataclasses import astuple, dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace

HEAD = """\
# What the benchmarks measured last. `./inv bench.record` writes this file, and `./inv docs` puts it into
# docs/concepts/performance.md.
"""
NUMBER = re.compile(r"-?\d+(?:\.\d+)?")


@dataclass(frozen=True, slots=True, kw_only=True)
class Figure:
    """What was measured, its value, and its goal, if any: the most that it may be, or the least after ``>``."""

    subject: str
    value: str
    goal: str

    @property
    def share(self) -> float:
        """How much of the goal the value takes; more than 1.0 misses it."""
        value, goal = (float(NUMBER.findall(text.replace(",", ""))[0]) for text in (self.value, self.goal))
        if self.goal.startswith(">"):
            value, goal = goal, value
        return value / goal if goal else float(value > 0) * 2

    @property
    def verdict(self) -> str:
        """The word "met" or "missed"; empty without a goal."""
        return "" if not self.goal else "met" if self.share <= 1 else "missed"


@dataclass(frozen=True, slots=True, kw_only=True)
class Curve:
    """A series of points. ``chart`` is the title of the series that are compared, and names their units."""

    chart: str
    name: str
    points: tuple[tuple[float, float], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Bar:
    """One of the values that are compared under the title ``chart``; one that ``is_own`` is the package's."""

    chart: str
    name: str
    value: float
    is_own: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Table:
    """Rows of results, the first with the columns' heads."""

    rows: tuple[tuple[str, ...], ...]


Measured = Figure | Curve | Bar | Table


@dataclass(frozen=True, slots=True, kw_only=True)
class Benchmark:
    """The last run of a task, which took ``seconds``; ``consul`` is the version that the tests ran then."""

    task: str
    day: str
    machine: str
    figures: tuple[Figure, ...]
    curves: tuple[Curve, ...] = ()
    bars: tuple[Bar, ...] = ()
    tables: tuple[Table, ...] = ()
    rounds: int = 0
    seconds: int = 0
    consul: str = ""


def number(value: float) -> str:
    """Return a value with three significant digits, or as a whole number from 100 on."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def figures_file(work: Workspace) -> Path:
    """Return the committed file."""
    return work.root / "docs" / "figures.toml"


def read_benchmarks(work: Workspace) -> tuple[Benchmark, ...]:
    """Return the recorded benchmarks, none where there is no file."""
    path = figures_file(work)
    if not path.exists():
        return ()
    try:
        return tuple(as_benchmark(*each) for each in tomllib.loads(path.read_text()).items())
    except (KeyError, TypeError, ValueError) as error:
        raise BuildError(f"{work.shown(path)}: {error!r}", hint="./inv bench.record writes it") from error


def as_benchmark(task: str, table: Mapping[str, Any]) -> Benchmark:
    """Return the benchmark of one of the file's tables."""
    return Benchmark(
        task=task,
        day=str(table["day"]),
        machine=str(table["machine"]),
        consul=str(table.get("consul", "")),
        rounds=int(table.get("rounds", 0)),
        seconds=int(table.get("seconds", 0)),
        figures=tuple(Figure(subject=what, value=value, goal=goal) for what, value, goal in table.get("figures", ())),
        curves=tuple(
            Curve(chart=chart, name=name, points=tuple((x, y) for x, y in points))
            for chart, name, points in table.get("curves", ())
        ),
        bars=tuple(
            Bar(chart=chart, name=name, value=value, is_own=is_own)
            for chart, name, value, is_own in table.get("bars", ())
        ),
        tables=tuple(Table(rows=tuple(map(tuple, rows))) for (rows,) in table.get("tables", ())),
    )


def benchmarks_text(benchmarks: Iterable[Benchmark]) -> str:
    """Return the file's text."""
    lines = [HEAD]
    for each in sorted(benchmarks, key=lambda each: each.task):
        lines.append(f"[{json.dumps(each.task)}]")
        keys = ("day", "machine", "consul", "rounds", "seconds")
        lines += [f"{key} = {json.dumps(getattr(each, key))}" for key in keys]
        for key in ("figures", "bars", "curves", "tables"):
            if rows := [f"    {json.dumps(astuple(measured), ensure_ascii=False)}," for measured in getattr(each, key)]:
                lines += [f"{key} = [", *rows, "]"]
        lines.append("")
    return "\n".join(lines)
