"""Put the recorded results into docs/concepts/performance.md, each between the two comments that name its command."""

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from tools.docs.figures import Bar, Benchmark, Curve, number
from tools.docs.markdown import code, table

RESULTS = re.compile(r"^(<!-- results of (\./inv (\S+).*) -->\n)(?s:.*?)(?=^<!-- end of results -->$)", re.MULTILINE)
OF_PEER = ", with the article's set-up"
# The page names it once, at its top.
USUAL_MACHINE = "2 cores (Intel(R) Xeon(R) Processor), 24 GiB"


def with_results(text: str, benchmarks: Iterable[Benchmark]) -> str:
    """Return the page with these results in place of those that it has."""
    by_task = {each.task: each for each in benchmarks}

    def replaced(found: re.Match[str]) -> str:
        head, command, task = found.groups()
        results = _results(by_task[task], command) if task in by_task else f"{code(command)} has no recorded run."
        return f"{head}\n{results}\n\n"

    return RESULTS.sub(replaced, text)


def _results(benchmark: Benchmark, command: str) -> str:
    parts = [*_compared(benchmark.bars), *_series(benchmark.curves)]
    parts += [table(each.rows[0], each.rows[1:]) for each in benchmark.tables]
    if benchmark.figures:
        parts.append(_figures({each.subject: each.value for each in benchmark.figures}))
    rounds = f", {benchmark.rounds} rounds" if benchmark.rounds > 1 else ""
    minutes = f", {math.ceil(benchmark.seconds / 60)} min" if benchmark.seconds else ""
    consul = f", with Consul {benchmark.consul}" if benchmark.consul else ""
    machine = "" if benchmark.machine.startswith(USUAL_MACHINE) else f" on {benchmark.machine}"
    return "\n\n".join([*parts, f"*{code(command)}{rounds}{minutes}. {benchmark.day}{machine}{consul}.*"])


def _figures(values: Mapping[str, str]) -> str:
    """Return a table in which the peer's value stands beside the package's."""
    rows = [
        (subject, f"{value} (peer: {values[subject + OF_PEER]})" if subject + OF_PEER in values else value)
        for subject, value in values.items()
        if not (subject.endswith(OF_PEER) and subject.removesuffix(OF_PEER) in values)
    ]
    return table(("measured", "result"), rows)


def _compared(bars: Sequence[Bar]) -> Iterator[str]:
    """Yield a table with a row for each contender and a column for each title, if there are values."""
    values = {(each.name, each.chart): number(each.value) for each in bars}
    titles = list(dict.fromkeys(each.chart for each in bars))
    names = dict.fromkeys(each.name for each in bars)
    if bars:
        yield table(["", *titles], [[name, *(values.get((name, title), "") for title in titles)] for name in names])


def _series(curves: Sequence[Curve]) -> Iterator[str]:
    """Yield a table for each title, with a column for each of its series."""
    for title in dict.fromkeys(each.chart for each in curves):
        series = {each.name: dict(each.points) for each in curves if each.chart == title}
        steps = sorted({step for points in series.values() for step in points})
        rows = [
            [number(step), *(number(points[step]) if step in points else "" for points in series.values())]
            for step in steps
        ]
        yield table([title, *series], rows)
