"""The command "recover"."""

from __future__ import annotations

from functools import partial

from host_program.cli.confirm import confirm
from host_program.cluster import recovery, store
from host_program.settings import Host


def main(host: Host, *, yes: bool = False) -> int:
    """Make this server the only one of a cluster that has lost its quorum."""
    with store.exclusive(host, "recover") as found:
        recovery.recover(found, partial(confirm, assume_yes=yes))
    return 0
