"""Check the item "backup": on a server with BACKUP_DIR, the timer's last backup has worked and is recent."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

from host_program.health.finding import Finding, ok, warn
from host_program.settings import Host
from host_program.system.systemd import BACKUP, BACKUP_TIMER

if TYPE_CHECKING:
    from host_program.health.facts import Facts

HOUR = 3600
# The timer has then missed two backups.
OLD_SECONDS = 26 * HOUR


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


def check(facts: Facts) -> Iterator[Finding]:
    """Check the service's last run and the newest file."""
    if not facts.has_backups:
        return
    directory, timer, newest = facts.host.values["BACKUP_DIR"], facts.unit(BACKUP_TIMER), facts.last_backup
    again = f"systemctl start {BACKUP}"
    if facts.unit(BACKUP).is_failing:
        reason = facts.complaints.get(BACKUP) or f"see journalctl -u {BACKUP}"
        yield warn(f"the last backup failed: {reason}", f"correct that, then: {again}")
        return
    if newest is None:
        yield warn(f"only root can read {directory}", "sudo consul-docker-host check")
        return
    age = max(0, time.time() - newest)
    text = f"the newest in {directory} is {int(age // HOUR)} h old" if newest else f"there is none in {directory}"
    is_scheduled = timer.active == "active"
    if age < OLD_SECONDS:
        yield ok(text)
    elif time.monotonic() - (timer if is_scheduled else facts.consul_unit).since / 1e6 < HOUR:
        # The cluster is new, or the host was switched off.
        yield ok(f"{text}; the next one is due")
    else:
        yield warn(text, again if is_scheduled else f"systemctl start {BACKUP_TIMER} {BACKUP}")
