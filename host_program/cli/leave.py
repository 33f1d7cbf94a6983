"""The command "leave"."""

from __future__ import annotations

from functools import partial

from host_program.cli.confirm import confirm
from host_program.cluster import retirement, store
from host_program.settings import Host


def main(host: Host, *, yes: bool = False) -> int:
    """Take this host out of its cluster for good."""
    with store.exclusive(host, "leave") as found:
        retirement.retire(found, partial(confirm, assume_yes=yes))
    return 0
