"""The commands "backup" and "restore"."""

from __future__ import annotations

import os
from functools import partial

from host_program.cli.confirm import confirm
from host_program.cluster import archive, backups, restoration, snapshot, store
from host_program.settings import Host, membership
from host_program.system.output import Failure, say, warn


def backup(host: Host, *, file: str = "") -> int:
    """Write one backup, to a file or into a directory."""
    with store.exclusive(host, "backup") as found:
        if not snapshot.is_server(found):
            raise Failure("this host is a client; run this on a server")
        target = file
        if not target or os.path.isdir(target):
            directory = target or found.path(found.values["BACKUP_DIR"] or membership.BACKUP_DIR)
            target = backups.new_path(directory, "-manual")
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
