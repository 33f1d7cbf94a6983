"""Lay out the curves of benchmarks as charts: each point, and each mark at an axis, as a part of the chart's size."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from consul_docker_host.maintainers.docs.figures import Curve, number

__all__ = ["number"]

# If the heights of points differ by more than this factor, each power of ten has the same room.
WIDE = 100.0
STEPS = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class Axis:
    """The range of an axis; ``is_wide`` if it has the same room for each power of ten."""

    low: float
    high: float
    is_wide: bool

    def share(self, value: float) -> float:
        """Return where a value is: 0.0 at the beginning of the axis, 1.0 at its end."""
        low, high = self.low, self.high
        if self.is_wide:
            low, high, value = math.log10(low), math.log10(high), math.log10(max(value, low))
        return (value - low) / (high - low)

    @property
    def marks(self) -> tuple[tuple[str, float], ...]:
        """The numbers beside the axis, and where they are."""
        if self.is_wide:
            values = [10.0**power for power in range(round(math.log10(self.low)), round(math.log10(self.high)) + 1)]
        else:
            step = _step(self.high)
            values = [step * number for number in range(int(self.high / step) + 1)]
        return tuple((f"{value:g}", self.share(value)) for value in values)


@dataclass(frozen=True, slots=True, kw_only=True)
class Line:
    """A curve's name and its points, each as a part of the width and of the height."""

    name: str
    points: tuple[tuple[float, float], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Chart:
    """Lines with the same axes."""

    title: str
    across: Axis
    up: Axis
    lines: tuple[Line, ...]


def axis(values: Sequence[float], *, may_be_wide: bool = True) -> Axis:
    """Return the axis for values of 0 or more: from 0, or from a power of ten if they are all larger and far apart."""
    low, high = min(values), max(values) or 1.0
    if may_be_wide and low > 0 and high / low > WIDE:
        return Axis(low=10.0 ** math.floor(math.log10(low)), high=10.0 ** math.ceil(math.log10(high)), is_wide=True)
    step = _step(high)
    return Axis(low=0.0, high=step * math.ceil(high / step), is_wide=False)


def _step(high: float) -> float:
    """Return a distance of marks that reads well: 1, 2 or 5 times a power of ten."""
    power = 10.0 ** math.floor(math.log10(high / STEPS))
    return next(factor * power for factor in (1.0, 2.0, 5.0, 10.0) if factor * power * STEPS >= high * 0.999)


def make_charts(curves: Iterable[Curve]) -> tuple[Chart, ...]:
    """Return a chart for each title, in the order of the curves."""
    by_title: dict[str, list[Curve]] = {}
    for curve in curves:
        by_title.setdefault(curve.chart, []).append(curve)
    return tuple(_chart(title, group) for title, group in by_title.items())


def _chart(title: str, curves: Sequence[Curve]) -> Chart:
    across = axis([x for curve in curves for x, _ in curve.points], may_be_wide=False)
    up = axis([y for curve in curves for _, y in curve.points])
    lines = (
        Line(name=curve.name, points=tuple((across.share(x), up.share(y)) for x, y in curve.points)) for curve in curves
    )
    return Chart(title=title, across=across, up=up, lines=tuple(lines))
