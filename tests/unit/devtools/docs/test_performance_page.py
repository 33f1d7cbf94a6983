"""The results in the performance page; tests/unit/prove/test_figures.py follows a whole run into it."""

from devtools.docs.figures import Benchmark, Figure
from devtools.docs.performance_page import with_results

PLACE = "<!-- results of ./inv bench.{} -->\n{}<!-- end of results -->\n"


def test_each_place_gets_its_own_results_or_says_that_there_are_none():
    figure = Figure(subject="a", value="2", goal="<= 1")
    two = Benchmark(task="bench.two", day="2020-01-02", machine="a machine", figures=(figure,), seconds=61)
    page = PLACE.format("one", "old\n") + "between\n" + PLACE.format("two", "")
    results = (
        "\n| measured | result | goal |\n| --- | --- | --- |\n| a | 2 | ≤ 1, **missed** |\n\n"
        "*`./inv bench.two`, 2 min. 2020-01-02 on a machine.*\n\n"
    )
    none = "\n`./inv bench.one` has no recorded run.\n\n"
    assert with_results(page, [two]) == PLACE.format("one", none) + "between\n" + PLACE.format("two", results)
