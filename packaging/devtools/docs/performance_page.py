"""Put the recorded results into docs/performance.md, each between the two comments that name its command."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable

from devtools.docs.figures import Benchmark, Figure
from devtools.docs.markdown import code, table

RESULTS = re.compile(r"^(<!-- results of (\./inv (\S+).*) -->\n)(?s:.*?)(?=^<!-- end of results -->$)", re.MULTILINE)


def picture_name(task: str) -> str:
    """Return the name of the file with a benchmark's charts."""
    return f"{task.replace('.', '-')}.svg"


def with_results(text: str, benchmarks: Iterable[Benchmark]) -> str:
    """Return the page with these results in place of those that it has."""
    by_task = {each.task: each for each in benchmarks}

    def replaced(found: re.Match[str]) -> str:
        head, command, task = found.groups()
        results = _results(by_task[task], command) if task in by_task else f"{code(command)} has no recorded run."
        return f"{head}\n{results}\n\n"

    return RESULTS.sub(replaced, text)


def _results(benchmark: Benchmark, command: str) -> str:
    parts = []
    if titles := dict.fromkeys([each.chart for each in benchmark.bars] + [each.chart for each in benchmark.curves]):
        parts.append(f"![{'; '.join(titles)}](pictures/{picture_name(benchmark.task)})")
    parts += [table(each.rows[0], each.rows[1:]) for each in benchmark.tables]
    if benchmark.figures:
        parts.append(table(("measured", "result", "goal"), map(_row, benchmark.figures)))
    rounds = f", {benchmark.rounds} rounds" if benchmark.rounds > 1 else ""
    minutes = f", {math.ceil(benchmark.seconds / 60)} min" if benchmark.seconds else ""
    return "\n\n".join([*parts, f"*{code(command)}{rounds}{minutes}. {benchmark.day} on {benchmark.machine}.*"])


def _row(figure: Figure) -> tuple[str, str, str]:
    goal = figure.goal.replace("<=", "≤").replace(">=", "≥")
    verdict = {"met": ", met", "missed": ", **missed**", "": ""}[figure.verdict]
    return figure.subject, figure.value, goal + verdict
