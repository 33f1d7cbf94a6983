"""The charts of benchmarks: axes that hold all values, and points where they belong."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from devtools.docs.charts import axis, make_charts
from devtools.docs.figures import Curve


@pytest.mark.parametrize(
    ("values", "marks"),
    [
        ([0.0, 1000.0], ["0", "200", "400", "600", "800", "1000"]),
        ([0.0, 3.4], ["0", "1", "2", "3", "4"]),
        ([10.0, 50.0], ["0", "10", "20", "30", "40", "50"]),
        ([15.0, 28_000.0], ["10", "100", "1000", "10000", "100000"]),
        ([0.0], ["0", "0.2", "0.4", "0.6", "0.8", "1"]),
    ],
)
def test_the_marks_are_round_numbers(values: list[float], marks: list[str]) -> None:
    assert [text for text, _ in axis(values).marks] == marks


@pytest.mark.slow
@given(st.lists(st.just(0.0) | st.floats(min_value=1e-6, max_value=1e9), min_size=1))
def test_all_values_are_on_the_axis_in_their_order(values: list[float]) -> None:
    made = axis(values)
    shares = [made.share(value) for value in sorted(values)]
    assert shares == sorted(shares)
    assert all(-1e-9 <= share <= 1 + 1e-9 for share in shares)
    assert len(made.marks) >= 2


def test_lines_with_the_same_title_share_their_axes() -> None:
    curves = [
        Curve(chart="a", name="one", points=((0.0, 100.0), (1.0, 0.0))),
        Curve(chart="b", name="one", points=((1.0, 1.0),)),
        Curve(chart="a", name="two", points=((2.0, 50.0),)),
    ]
    first, second = make_charts(curves)
    assert (first.title, second.title) == ("a", "b")
    assert [line.name for line in first.lines] == ["one", "two"]
    assert first.lines[0].points == ((0.0, 1.0), (0.5, 0.0))
    assert first.lines[1].points == ((1.0, 0.5),)
