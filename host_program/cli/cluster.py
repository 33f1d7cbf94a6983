"""The commands "backup", "restore", "rotate", "recover" and "leave", which hold the cluster's lock."""

from __future__ import annotations

import os
from collections.abc import Sequence
from functools import partial

from host_program.cli.commands import USAGE
from host_program.cli.confirm import confirm
from host_program.cluster import (
    archive,
    backups,
    preconditions,
    recovery,
    restoration,
    retirement,
    rotation,
    snapshot,
    store,
)
from host_program.settings import Host, load_host
from host_program.system.output import Failure, say, warn


def backup(host: Host, *, file: str = "") -> int:
    """Write one backup, to a file or into a directory."""
    with store.exclusive(host, "backup") as found:
        if not snapshot.is_server(found):
            raise Failure("this host is a client; run this on a server")
        target = file
        if not target or os.path.isdir(target):
            target = backups.new_path(target or backups.own_directory(found), "-manual")
        is_stale = not snapshot.has_leader(found)
        backups.save(found, target, is_stale=is_stale)
    if is_stale:
        warn("the cluster has no leader, so this backup may lack the last writes")
    say(f"Saved and verified {target}. It has the cluster's secrets; copy it to a safe place.")
    return 0


def restore(host: Host, *, file: str, yes: bool = False) -> int:
    """Replace the data of this server's cluster, or start the cluster again on a host that is in none."""
    with store.exclusive(host, "restore") as found, archive.opened(file) as saved:
        restoration.restore(found, saved, partial(confirm, assume_yes=yes))
    return 0


def rotate(host: Host, *, expel: Sequence[str] = (), finish: bool = False, force: bool = False) -> int:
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
    return backups.main(load_host(host.root), []) if found.values["BACKUP_DIR"] else backup(found)


def recover(host: Host, *, yes: bool = False) -> int:
    """Make this server the only one of a cluster that has lost its quorum."""
    with store.exclusive(host, "recover") as found:
        recovery.recover(found, partial(confirm, assume_yes=yes))
    return 0


def leave(host: Host, *, yes: bool = False) -> int:
    """Take this host out of its cluster for good."""
    with store.exclusive(host, "leave") as found:
        retirement.retire(found, partial(confirm, assume_yes=yes))
    return 0
