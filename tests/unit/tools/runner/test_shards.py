"""Shards: each test in exactly one, tests of one host together, and the parts of about the same time."""

import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from tools.runner.shards import Part, Shard, group_of, parts_of, read_part, seconds_of
from tools.runner.suites import EVERYTHING, workers_of_suites
from tools.runner.times import RUNS, read_times

WORKERS = workers_of_suites()
NAMES = st.text("abc/. -", min_size=1, max_size=8)
TIMES = st.dictionaries(
    st.sampled_from(EVERYTHING), st.dictionaries(NAMES, st.floats(0.1, 900), min_size=1, max_size=6), min_size=1
)


def all_parts(times: dict[str, dict[str, float]], count: int) -> list[dict[str, Part]]:
    suites = [suite for suite in EVERYTHING if suite in times]
    return [parts_of(Shard(number=k, count=count), times, WORKERS, suites) for k in range(1, count + 1)]


@pytest.mark.long
@given(TIMES, st.integers(1, 12), NAMES)
def test_each_group_is_in_exactly_one_shard_known_or_not(
    times: dict[str, dict[str, float]], count: int, unknown: str
) -> None:
    shards = all_parts(times, count)
    for suite, groups in times.items():
        for group in {*groups, unknown}:
            assert sum(parts[suite].has(group) for parts in shards if suite in parts) == 1


@pytest.mark.long
@given(TIMES, st.integers(1, 12))
def test_no_shard_takes_longer_than_an_even_share_and_one_group(times: dict[str, dict[str, float]], count: int) -> None:
    groups = [(suite, group) for suite, found in times.items() for group in found]
    parts = [
        [(suite, group) for suite, part in shard.items() for group in part.own] for shard in all_parts(times, count)
    ]
    # A suite whose workers are kept busy in one part may leave one idle in two.
    alone = sum(times[suite][group] for suite, group in groups)
    largest = max(times[suite][group] for suite, group in groups)
    assert max(seconds_of(part, times, WORKERS) for part in parts) <= alone / count + largest + 0.1


def test_the_committed_times_are_those_of_the_suites_and_four_shards_are_balanced() -> None:
    times = read_times(Workspace())
    assert tuple(name for name in times if name != RUNS) == EVERYTHING
    seconds = [
        seconds_of([(suite, group) for suite, part in shard.items() for group in part.own], times, WORKERS)
        for shard in all_parts(times, 4)
    ]
    assert max(seconds) < 2 * min(seconds), seconds


def test_the_cases_of_a_file_on_one_distribution_are_one_group() -> None:
    file = "tests/install/test_upgrade.py"
    assert group_of(f"{file}::test_a[debian-13]") == group_of(f"{file}::test_b[debian-13-x]") == f"debian-13 {file}"
    assert group_of(f"{file}::test_a") == file


def collected(*options: str) -> list[str]:
    """Return the tests of two suites that pytest would run."""
    argv = [sys.executable, "-m", "pytest", "tests/repository", "tests/deploy", "--collect-only", "-q"]
    done = run([*argv, "-p", "no:cacheprovider", *options], cwd=ROOT, check=False)
    assert done.returncode in {0, 5}, done.output
    return [line for line in done.stdout.splitlines() if "::" in line]


@pytest.mark.long
def test_pytest_runs_each_case_in_exactly_one_shard(tmp_path: Path) -> None:
    everything = collected()
    times = read_times(Workspace())
    # Two groups that no machine has timed yet.
    for suite in ("repository", "deploy"):
        del times[suite][min(times[suite])]
    mixed = {"repository": times["repository"] | times["deploy"]}
    found: list[str] = []
    for number in (1, 2):
        part = parts_of(Shard(number=number, count=2), mixed, WORKERS, ["repository"])["repository"]
        part.write(tmp_path / "part.json")
        cases = collected(f"--part={tmp_path / 'part.json'}")
        groups = {group_of(case) for case in cases}
        assert not groups & {group_of(case) for case in found}, "a group was torn apart"
        found += cases
    assert sorted(found) == sorted(everything)
    assert len(everything) > 50


def test_a_part_is_read_as_it_was_written(tmp_path: Path) -> None:
    part = Part(number=2, own=frozenset({"a", "b c"}), others=frozenset({"d"}), holders=(1, 2))
    part.write(tmp_path / "part.json")
    assert read_part(tmp_path / "part.json") == part


def test_a_suite_without_times_is_an_error() -> None:
    with pytest.raises(BuildError, match=r"^tests/times\.toml: contains no times of vm\n"):
        parts_of(Shard(number=1, count=2), {"unit": {"a": 1.0}}, WORKERS, ["unit", "vm"])


def test_one_very_long_group_does_not_leave_shards_empty():
    shards = all_parts({"vm": {"a": 10.0, "b": 10.0, "c": 900.0, "d": 10.0, "e": 10.0}}, 5)
    assert [sorted(shard["vm"].own) for shard in shards if shard] == [["a"], ["b"], ["c"], ["d"], ["e"]]
