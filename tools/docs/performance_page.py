"""Put the recorded results into docs/concepts/performance.md, each between the two comments that name its command."""

import math
import re
from collections.abc import Mapping, Sequence

from tools.docs.figures import Bar, Benchmark, number
from tools.docs.markdown import code, table

RESULTS = re.compile(r"^(<!-- results of (\./inv (\S+).*) -->\n)(?s:.*?)(?=^<!-- end of results -->$)", re.MULTILINE)
OF_PEER = ", with the article's set-up"
# The page names it once, at its top.
USUAL_MACHINE = "2 cores (Intel(R) Xeon(R) Processor), 24 GiB"


def with_results(text: str, by_task: Mapping[str, Benchmark]) -> str:
    """Return the page with these results in place of those that it has."""

    def replaced(found: re.Match[str]) -> str:
        head, command, task = found.groups()
        results = _results(by_task[task], command) if task in by_task else f"{code(command)} has no recorded run."
        return f"{head}\n{results}\n\n"

    return RESULTS.sub(replaced, text)


def _results(benchmark: Benchmark, command: str) -> str:
    parts = [_compared(benchmark.bars)] if benchmark.bars else []
    parts += [table(each.rows[0], each.rows[1:]) for each in benchmark.tables]
    if benchmark.figures:
        parts.append(_figures({each.subject: each.value for each in benchmark.figures}))
    rounds = f", {benchmark.rounds} rounds" if benchmark.rounds > 1 else ""
    machine = "" if benchmark.machine.startswith(USUAL_MACHINE) else f" on {benchmark.machine}"
    run = f"{code(command)}{rounds}, {math.ceil(benchmark.seconds / 60)} min"
    return "\n\n".join([*parts, f"*{run}. {benchmark.day}{machine}, with Consul {benchmark.consul}.*"])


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
