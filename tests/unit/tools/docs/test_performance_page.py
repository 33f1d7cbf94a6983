"""The performance page: recorded results become tables, without their goals."""

from tools.docs.figures import Bar, Benchmark, Curve, Figure
from tools.docs.performance_page import with_results

PAGE = "Method.\n\n<!-- results of ./inv bench.dns -->\nformer\n<!-- end of results -->\n"
BENCHMARK = Benchmark(
    task="bench.dns",
    day="2026-01-31",
    machine="2 cores",
    figures=(
        Figure(subject="ratio", value="2.36", goal=">= 3"),
        Figure(subject="lost", value="1", goal=""),
        Figure(subject="lost, with the article's set-up", value="9", goal=""),
    ),
    bars=(
        Bar(chart="Few", name="ours", value=12261.009, is_own=True),
        Bar(chart="Few", name="peer", value=4.578, is_own=False),
        Bar(chart="Many", name="ours", value=7, is_own=True),
    ),
    curves=(
        Curve(chart="By rate", name="ours", points=((1, 27.9), (10, 40.8))),
        Curve(chart="By rate", name="peer", points=((10, 29),)),
    ),
)


def test_results_replace_the_former_ones_as_tables() -> None:
    text = with_results(PAGE, [BENCHMARK])
    assert "|  | Few | Many |\n|---|---|---|\n| ours | 12,261 | 7 |\n| peer | 4.58 |  |\n" in text
    assert "| By rate | ours | peer |\n|---|---|---|\n| 1 | 27.9 |  |\n| 10 | 40.8 | 29 |\n" in text
    assert "| ratio | 2.36 |\n| lost | 1 (peer: 9) |\n\n" in text
    assert "former" not in text
    assert with_results(text, [BENCHMARK]) == text
