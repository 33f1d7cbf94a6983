"""The times of the long form are collected shard by shard, and balance only long shards."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace, write_text
from tools.runner.choices import Choice
from tools.runner.results import Case, Outcome, SuiteResult
from tools.runner.shards import NEXT, Shard
from tools.runner.suites import shard_parts
from tools.runner.times import passed_groups, read_times, rewrite_times, save_long_run, times_file


def checkout(root, long):
    work = Workspace(root=root)
    write_text(times_file(work), "[vm]\na = 1\nb = 1\nc = 1\nd = 1\n")
    write_text(times_file(work, is_long=True), f"[vm]\n{long}\n")
    return work


def test_long_shards_are_balanced_by_the_long_times(tmp_path):
    work = checkout(tmp_path, "a = 900")
    for is_long, groups in ((False, {"a", "b"}), (True, {"a"})):
        choice = Choice(shard=Shard(number=1, count=2), is_long=is_long)
        assert shard_parts(work, ["vm"], choice)["vm"].own == groups


def test_each_shard_adds_the_groups_that_ran_completely_and_passed(tmp_path):
    work = checkout(tmp_path, "a = 900")
    ends = {
        "b": {},
        "c": {"outcome": Outcome.failed},
        "d": {"outcome": Outcome.skipped, "reason": "needs root"},
        "e": {},
    }
    for group, end in ends.items():
        cases = tuple(Case(suite="vm", name="test", group=group, seconds=20, **each) for each in ({}, end))
        save_long_run(work, SuiteResult(suite="vm", cases=cases, seconds=40), commit="0123456789")
    assert rewrite_times(work, ("vm",)) == ("vm (long)",)
    assert read_times(work, is_long=True) == {"vm": {"a": 900, "b": 40, "c": 1, "d": 1, "e": 40}}
    assert 'b" = { seconds = 40.0, commit = "01234567" }' in times_file(work, is_long=True).read_text()
    assert passed_groups(work) == {"b", "e"}
    assert read_times(work) == {"vm": dict.fromkeys("abcd", 1)}


def test_a_run_in_a_changed_checkout_records_no_pass(tmp_path):
    work = checkout(tmp_path, "a = 900")
    save_long_run(work, SuiteResult(suite="vm", cases=(Case(suite="vm", name="t", group="a", seconds=5),), seconds=5))
    rewrite_times(work, ("vm",))
    assert (read_times(work, is_long=True)["vm"]["a"], passed_groups(work)) == (5, set())


def test_the_next_shard_is_an_hour_of_the_groups_without_a_pass(tmp_path):
    work = checkout(tmp_path, 'a = { seconds = 900, commit = "01234567" }\nb = 3000\nc = 3000\nd = 3000')
    part = shard_parts(work, ["vm"], Choice(shard=NEXT, is_long=True))["vm"]
    assert [group for group in "abcd" if part.has(group)] == ["b", "c"]


def test_after_the_last_shard_only_a_new_file_is_next(tmp_path):
    work = checkout(tmp_path, "\n".join(f'{group} = {{ seconds = 1, commit = "01234567" }}' for group in "abcd"))
    with pytest.raises(BuildError, match="every group has a recorded pass"):
        shard_parts(work, ["vm"], Choice(shard=NEXT, is_long=True))
    write_text(tmp_path / "tests/vm/test_new.py", "")
    part = shard_parts(work, ["vm"], Choice(shard=NEXT, is_long=True))["vm"]
    assert [part.has(group) for group in ("a", "debian-13 tests/vm/test_new.py")] == [False, True]
