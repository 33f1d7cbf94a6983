"""How pytest-xdist shares out tests: the scenarios of one host to one worker, in their order, the longest first.

xdist's own `--dist loadgroup` appends the group to an item's node id, which pytest 9.2 no longer lets it do; every
test would go to any worker. This is the only place for the remedy.
"""

import fcntl
from collections.abc import Generator
from pathlib import Path

import pytest
from xdist.scheduler import LoadScopeScheduling  # type: ignore[import-untyped]

from tools.runner.shards import file_of, group_of

# These files fill two cores by themselves. They come last, and wait until no other worker runs a test.
ALONE = frozenset({"tests/install/test_outage_of_many.py"})
# These files take many minutes, with few tests.
LONGEST = frozenset({"application", "cluster", "compose_edits", "database", "journey", "own_mistakes", "own_package"})


class DistributionScheduling(LoadScopeScheduling):  # type: ignore[misc]
    """Tests of one file and distribution stay together."""

    def _split_scope(self, nodeid: str) -> str:
        return group_of(nodeid)

    def _assign_work_unit(self, node: object) -> None:
        """Give a worker the group that takes longest: one that came last would leave the other workers idle."""
        longest = max(self.workqueue, key=lambda group: weigh(group, len(self.workqueue[group])))
        self.workqueue.move_to_end(longest, last=False)
        super()._assign_work_unit(node)


def weigh(group: str, tests: int) -> int:
    """Return how early a group starts."""
    name = Path(file_of(group)).stem.removeprefix("test_")
    return 0 if file_of(group) in ALONE else 1000 * (name in LONGEST) + tests


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Keep other workers' tests away from those in ALONE; the wait does not count against a test's timeout."""
    if not hasattr(item.config, "workerinput"):
        return (yield)
    # xdist gives each worker a directory in that of the run.
    with (Path(item.config.option.basetemp).parent / "alone.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX if item.nodeid.partition("::")[0] in ALONE else fcntl.LOCK_SH)
        return (yield)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> DistributionScheduling:
    """Give the scheduler, whatever --dist says."""
    return DistributionScheduling(config, log)
