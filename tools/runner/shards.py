"""Shards: the tests of all suites in N parts of about the same time, each test in exactly one of them.

Tests of one group (a file, or all that share a distribution's host) stay together. A part is a run of neighbours in
the order of the suites, so that few suites have to be prepared for it. The plan comes from the recorded times alone:
no machine has to know what another one collects. A group without a recorded time goes to one of the parts that have
some of its suite, by its name.
"""

import bisect
import functools
import json
import re
import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import write_text
from consul_docker_host.testbed.distributions import read_distributions, select

PRECISION = 0.05  # seconds
HOUR = 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Shard:
    """One of ``count`` parts; the first has the number 1."""

    number: int
    count: int

    def __str__(self) -> str:
        """Return how a user writes it."""
        return "next" if self == NEXT else f"{self.number}/{self.count}"


# The next hour of the long groups that have no recorded pass.
NEXT = Shard(number=0, count=0)


@dataclass(frozen=True, slots=True, kw_only=True)
class Part:
    """What one shard runs of one suite: its groups, and by which numbers unknown groups are shared out."""

    number: int
    own: frozenset[str]
    others: frozenset[str]
    holders: tuple[int, ...]

    def has(self, group: str) -> bool:
        """Return whether this shard runs a group."""
        if group in self.own or group in self.others:
            return group in self.own
        return self.holders[zlib.crc32(group.encode()) % len(self.holders)] == self.number

    def write(self, path: Path) -> None:
        """Write it for pytest."""
        content = {
            "number": self.number,
            "own": sorted(self.own),
            "others": sorted(self.others),
            "holders": self.holders,
        }
        write_text(path, json.dumps(content))


def group_of(nodeid: str) -> str:
    """Return the group of a test: its file, after its distribution where it has one."""
    file, _, name = nodeid.partition("::")
    match = re.search(rf"\[(?:.*-)?({distribution_names()})(?:-.*)?\]$", name)
    return f"{match.group(1)} {file}" if match else file


def file_of(group: str) -> str:
    """Return the file of a group, without its distribution."""
    return group.rpartition(" ")[2]


@functools.cache
def distribution_names() -> str:
    """Return a pattern that matches every distribution's name."""
    return "|".join(re.escape(distribution.name) for distribution in read_distributions())


def read_part(path: Path) -> Part:
    """Return what `Part.write` wrote."""
    content = json.loads(path.read_text())
    return Part(
        number=content["number"],
        own=frozenset(content["own"]),
        others=frozenset(content["others"]),
        holders=tuple(content["holders"]),
    )


def flavour_times() -> dict[str, dict[str, float]]:
    """Return the groups that test a user's settings; they have no recorded times, so all count the same."""
    groups = {
        "verify": ["verify"],
        "install": [f"{each.name} tests/install/test_flavour.py" for each in select("", is_long=True)],
        "deploy": ["tests/deploy/test_flavour.py"],
        "vm": ["tests/vm/test_flavour.py"],
    }
    return {suite: dict.fromkeys(names, 60.0) for suite, names in groups.items()}


def parts_of(
    shard: Shard, times: Mapping[str, Mapping[str, float]], workers: Mapping[str, int], suites: Sequence[str]
) -> dict[str, Part]:
    """Return what a shard runs of each suite; a suite of which it runs nothing is not in it.

    ``workers`` says how many groups of a suite run at a time.
    """
    if unknown := [suite for suite in suites if not times.get(suite)]:
        raise BuildError(
            f"tests/times.toml: contains no times of {', '.join(unknown)}",
            hint="run the suite without --shard, then ./inv test.times",
        )
    groups = [(suite, group) for suite in suites for group in sorted(times[suite])]
    numbers = dict(zip(groups, split(groups, times, workers, shard.count), strict=True))
    parts = {}
    for suite in suites:
        own = frozenset(group for group in times[suite] if numbers[suite, group] == shard.number)
        holders = tuple(sorted({numbers[suite, group] for group in times[suite]}))
        if own:
            others = frozenset(times[suite]) - own
            parts[suite] = Part(number=shard.number, own=own, others=others, holders=holders)
    return parts


def next_parts(
    due: Sequence[tuple[str, str]], times: Mapping[str, Mapping[str, float]], workers: Mapping[str, int]
) -> dict[str, Part]:
    """Return the first of these groups, as many as take an hour, and all of their suites that have no recorded time."""
    chosen = due[: max(1, fitting(due, times, workers, HOUR))]
    parts = {}
    for suite in dict.fromkeys(suite for suite, _ in chosen):
        own = frozenset(group for name, group in chosen if name == suite)
        parts[suite] = Part(number=0, own=own, others=frozenset(times[suite]) - own, holders=(0,))
    return parts


def fitting(
    groups: Sequence[tuple[str, str]],
    times: Mapping[str, Mapping[str, float]],
    workers: Mapping[str, int],
    limit: float,
) -> int:
    """Return how many of the first groups take no more than ``limit`` seconds together."""
    return bisect.bisect(range(len(groups)), limit, key=lambda last: seconds_of(groups[: last + 1], times, workers))


def shard_seconds(
    groups: Sequence[tuple[str, str]], times: Mapping[str, Mapping[str, float]], workers: Mapping[str, int], count: int
) -> list[float]:
    """Return how long each of ``count`` shards of these groups takes."""
    numbered = list(zip(groups, split(groups, times, workers, count), strict=True))
    shards = ((group for group, its in numbered if its == number) for number in range(1, count + 1))
    return [seconds_of(shard, times, workers) for shard in shards]


def split(
    groups: Sequence[tuple[str, str]],
    times: Mapping[str, Mapping[str, float]],
    workers: Mapping[str, int],
    count: int,
) -> list[int]:
    """Return the shard's number of each group: parts are as short as can be, and a longer group stands alone."""

    def filled(limit: float) -> list[int]:
        numbers: list[int] = []
        number = 0
        while rest := groups[len(numbers) :]:
            number += 1
            numbers += [number] * max(1, fitting(rest, times, workers, limit))
        return numbers

    low, high = 0.0, seconds_of(groups, times, workers)
    while high - low > PRECISION:
        middle = (low + high) / 2
        if filled(middle)[-1] <= count:
            high = middle
        else:
            low = middle
    return filled(high)


def seconds_of(
    groups: Iterable[tuple[str, str]], times: Mapping[str, Mapping[str, float]], workers: Mapping[str, int]
) -> float:
    """Return how long these groups take: of each suite as much as its workers need, and no less than one group does."""
    by_suite: dict[str, list[float]] = {}
    for suite, group in groups:
        by_suite.setdefault(suite, []).append(times[suite][group])
    return sum(max(sum(seconds) / max(workers.get(suite, 1), 1), *seconds) for suite, seconds in by_suite.items())
