"""The command "recover"."""

from __future__ import annotations

from host_program.cli import confirm
from host_program.cluster import recovery, store
from host_program.settings import Host


def main(host: Host, arguments: list[str]) -> int:
    """Make this server the only one of a cluster that has lost its quorum."""
    with store.exclusive(host, "recover") as found:
        recovery.recover(found, confirm.by(arguments))
    return 0
