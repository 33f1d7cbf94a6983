"""Each test is in exactly one shard, together with the others of its group."""

import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tools.runner.shards import group_of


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


@pytest.mark.slow
def test_pytest_runs_each_case_in_exactly_one_shard() -> None:
    first, second = (collected(f"--shard={number}/2") for number in (1, 2))
    assert sorted(first + second) == sorted(collected())
    assert set(map(group_of, first)).isdisjoint(map(group_of, second))
    assert min(len(first), len(second)) > 10
