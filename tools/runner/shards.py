"""Groups of tests that stay together, and shards, which share the groups of each suite out in turn.

A group is a file on one distribution. Its tests may share a host and build on each other, so no shard may cut it.
"""

import functools
import re
from collections.abc import Iterable

from consul_docker_host.testbed.distributions import read_distributions


def groups_in(shard: str, groups: Iterable[str]) -> set[str]:
    """Return the share of a suite's groups that the shard K/N has; the first one has the number 1."""
    number, count = map(int, shard.split("/"))
    return set(sorted(set(groups))[number - 1 :: count])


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
