"""Check the item "backup": on a server with BACKUP_DIR, the timer's last backup has worked and is recent."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator

from host_program.health.facts import Facts
from host_program.health.finding import Finding, needs_root, ok, warn
from host_program.health.probes.consul import is_server
from host_program.system.systemd import BACKUP, BACKUP_TIMER

HOUR = 3600
# The timer has then missed two backups.
OLD_SECONDS = 26 * HOUR


def _makes_backups(facts: Facts) -> bool:
    return bool(facts.host.values["BACKUP_DIR"]) and is_server(facts.host, facts.consul.agent, facts.consul.effective)


def find_newest(facts: Facts) -> int | None:
    """Return the time of the newest backup; 0 if there is none, None if this host makes none or hides them."""
    if not _makes_backups(facts):
        return None
    directory = facts.host.path(facts.host.values["BACKUP_DIR"])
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
    if not _makes_backups(facts):
        return
    directory, timer, newest = facts.host.values["BACKUP_DIR"], facts.unit(BACKUP_TIMER), find_newest(facts)
    again = f"systemctl start {BACKUP}"
    if facts.unit(BACKUP).is_failing:
        reason = facts.complaints.get(BACKUP) or f"see journalctl -u {BACKUP}"
        yield warn(f"the last backup failed: {reason}", f"correct that, then: {again}")
        return
    if newest is None:
        yield needs_root(f"read {directory}")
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
