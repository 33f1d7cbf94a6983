"""Write the recorded results of a benchmark as tables, for docs/concepts/performance.md."""

import math
from collections.abc import Mapping, Sequence

from tools.docs.figures import Bar, Benchmark, number
from tools.docs.markdown import code, table

OF_PEER = ", with the article's set-up"


def describe_results(task: str, benchmark: Benchmark) -> str:
    """Return the results of a task, with its command, its machine and the versions that it has measured."""
    parts = [_compared(benchmark.bars)] if benchmark.bars else []
    parts += [table(each.rows[0], each.rows[1:]) for each in benchmark.tables]
    if benchmark.figures:
        parts.append(_figures({each.subject: each.value for each in benchmark.figures}))
    rounds = f", {benchmark.rounds} rounds" if benchmark.rounds > 1 else ""
    run = f"{code(f'./inv {task}')}{rounds}, {math.ceil(benchmark.seconds / 60)} min"
    versions = f"Version {benchmark.version} with Consul {benchmark.consul}"
    return "\n\n".join([*parts, f"*{run}. {versions}, on {benchmark.day}, on {benchmark.machine}.*"])


def _figures(values: Mapping[str, str]) -> str:
    """Return a table in which the peer's value stands beside the package's."""
    rows = [
        (subject, f"{value} (peer: {values[subject + OF_PEER]})" if subject + OF_PEER in values else value)
        for subject, value in values.items()
        if not (subject.endswith(OF_PEER) and subject.removesuffix(OF_PEER) in values)
    ]
    return table(("measured", "result"), rows)


def _compared(bars: Sequence[Bar]) -> str:
    """Return a table with a row for each contender and a column for each title."""
    values = {(each.name, each.chart): number(each.value) for each in bars}
    titles = list(dict.fromkeys(each.chart for each in bars))
    names = dict.fromkeys(each.name for each in bars)
    return table(["", *titles], [[name, *(values.get((name, title), "") for title in titles)] for name in names])
