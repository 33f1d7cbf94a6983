"""The command "rotate"."""

from __future__ import annotations

from collections.abc import Sequence

from host_program.cli import backup
from host_program.cli.commands import USAGE
from host_program.cluster import backups, preconditions, rotation, store
from host_program.settings import Host, load_host
from host_program.system.output import Failure


def main(host: Host, *, expel: Sequence[str] = (), finish: bool = False, force: bool = False) -> int:
    """Begin a rotation, or finish it and make a backup."""
    nodes = [node for each in expel for node in each.split(",")]
    if not all(nodes):
        raise Failure("--expel needs the name of a node; consul members lists them", USAGE)
    if nodes and finish:
        raise Failure("--expel begins a rotation, so it does not go with --finish", USAGE)
    with store.exclusive(host, "rotate") as found:
        preconditions.require_server(found)
        preconditions.require_running(found)
        if not finish:
            rotation.begin(found, nodes, is_forced=force)
            return 0
        rotation.finish(found, is_forced=force)
    # Earlier backups have the old secrets. That of the timer is also copied away.
    return backups.main(load_host(host.root), []) if found.values["BACKUP_DIR"] else backup.backup(found)
