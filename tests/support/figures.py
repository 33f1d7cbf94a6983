"""How benchmarks show their progress and report their results, which `./inv bench.record` keeps for the docs."""

import os
import statistics
from pathlib import Path

from consul_docker_host.core.report import say
from tools.bench.figures import report
from tools.docs.figures import Bar, Figure, Table
from tools.runner.results import FIGURES_VARIABLE

OWN = "this package"


def _report(*results):
    path = os.environ.get(FIGURES_VARIABLE)
    report(Path(path) if path else None, *results)


def tell(what: str, value: str, goal: str = "") -> None:
    """Report a figure, and its goal."""
    _report(Figure(subject=what, value=value, goal=goal))


def compare(chart, values):
    """Report a value for each name, under one title."""
    _report(*(Bar(chart=chart, name=name, value=round(each, 3)) for name, each in values.items()))


def tabulate(heads, rows):
    """Report a table."""
    _report(Table(rows=tuple(tuple(row) for row in (heads, *rows))))


def counted(rounds, what):
    """Yield the number of each round, and print it."""
    for number in range(1, rounds + 1):
        say(f"{what}: round {number} of {rounds}")
        yield number


def in_turn(rounds, what, jobs):
    """Run the jobs in turn, because a machine's speed drifts, and return the median of each one's results."""
    found = [{name: job() for name, job in jobs.items()} for _ in counted(rounds, what)]
    return {name: statistics.median(each[name] for each in found) for name in jobs}


def percentile(values, percent):
    """Return the value that so many of a hundred do not exceed."""
    return statistics.quantiles(values, n=100, method="inclusive")[percent - 1]
