"""The commands "backup" and "restore"."""

from __future__ import annotations

import os

from host_program.cli import confirm
from host_program.cluster import archive, backups, restoration, snapshot, store
from host_program.settings import Host, membership
from host_program.system.output import PROGRAM, Failure, say, warn

USAGE = 3


def backup(host: Host, arguments: list[str]) -> int:
    """Write one backup, to a file or into a directory."""
    if len(arguments) > 1 or any(each.startswith("-") for each in arguments):
        raise Failure(f"backup takes one file at most; see {PROGRAM} backup --help", USAGE)
    with store.exclusive(host, "backup") as found:
        if not snapshot.is_server(found):
            raise Failure("this host is a client; run this on a server")
        target = "".join(arguments)
        if not target or os.path.isdir(target):
            directory = target or found.path(found.values["BACKUP_DIR"] or membership.BACKUP_DIR)
            target = backups.new_path(directory, "-manual")
        is_stale = not snapshot.has_leader(found)
        backups.save(found, target, is_stale=is_stale)
    if is_stale:
        warn("the cluster has no leader, so this backup may lack the last writes")
    say(f"Saved and verified {target}. It has the cluster's secrets; copy it to a safe place.")
    return 0


def restore(host: Host, arguments: list[str]) -> int:
    """Replace the data of this server's cluster, or start the cluster again on a host that is in none."""
    files = [each for each in arguments if each != confirm.YES]
    if len(files) != 1 or files[0].startswith("-"):
        raise Failure(f"restore takes a file and {confirm.YES}; see {PROGRAM} restore --help", USAGE)
    with store.exclusive(host, "restore") as found, archive.opened(files[0]) as saved:
        restoration.restore(found, saved, confirm.by(arguments))
    return 0
