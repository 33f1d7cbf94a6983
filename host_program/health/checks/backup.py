"""Check the item "backup": on a server with BACKUP_DIR, the timer's last backup has worked and is recent."""

from __future__ import annotations

import time
from collections.abc import Iterator

from host_program.health.finding import Finding, ok, warn
from host_program.health.probes import Facts
from host_program.health.probes.backup import SERVICE, TIMER

HOUR = 3600
# The timer has then missed two backups.
OLD_SECONDS = 26 * HOUR


def check(facts: Facts) -> Iterator[Finding]:
    """Check the service's last run and the newest file."""
    if not facts.has_backups:
        return
    directory, timer, newest = facts.host.values["BACKUP_DIR"], facts.unit(TIMER), facts.last_backup
    again = f"systemctl start {SERVICE}"
    if facts.unit(SERVICE).is_failing:
        reason = facts.complaints.get(SERVICE) or f"see journalctl -u {SERVICE}"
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
        yield warn(text, again if is_scheduled else f"systemctl start {TIMER} {SERVICE}")
