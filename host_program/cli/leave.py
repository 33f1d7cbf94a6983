"""The command "leave"."""

from __future__ import annotations

from host_program.cli import confirm
from host_program.cluster import retirement, store
from host_program.settings import Host


def main(host: Host, arguments: list[str]) -> int:
    """Take this host out of its cluster for good."""
    with store.exclusive(host, "leave") as found:
        retirement.retire(found, confirm.by(arguments))
    return 0
