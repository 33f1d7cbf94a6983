"""Find the last good backup: the timer's files appear only when they are verified."""

from __future__ import annotations

import contextlib
import os

from host_program.settings import Host

SERVICE, TIMER = "consul-docker-host-backup.service", "consul-docker-host-backup.timer"


def newest(host: Host) -> int | None:
    """Return the time of the newest backup; 0 if there is none, and None if this user may not look."""
    directory = host.path(host.values["BACKUP_DIR"])
    try:
        names = os.listdir(directory)
    except PermissionError:
        return None
    except OSError:
        return 0
    times = [0]
    for name in (each for each in names if each.endswith(".tar.gz")):
        # The timer may delete an old one meanwhile.
        with contextlib.suppress(OSError):
            times.append(int(os.stat(f"{directory}/{name}").st_mtime))
    return max(times)
