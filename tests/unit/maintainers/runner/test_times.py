"""The times of the long form are collected shard by shard, and balance only long shards."""

from consul_docker_host.core.workspace import Workspace, write_text
from consul_docker_host.maintainers.runner.choices import Choice
from consul_docker_host.maintainers.runner.results import Case, Outcome, SuiteResult
from consul_docker_host.maintainers.runner.shards import Shard
from consul_docker_host.maintainers.runner.suites import shard_parts
from consul_docker_host.maintainers.runner.times import read_times, rewrite_times, save_long_run, times_file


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
        save_long_run(work, SuiteResult(suite="vm", cases=cases, seconds=40))
    assert rewrite_times(work, ("vm",)) == ("vm (long)",)
    assert read_times(work, is_long=True) == {"vm": {"a": 900, "b": 40, "c": 1, "d": 1, "e": 40}}
    assert read_times(work) == {"vm": dict.fromkeys("abcd", 1)}
