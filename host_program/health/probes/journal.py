"""Read the journal: the log of a running unit, and the last complaint of each failing one."""

from __future__ import annotations

import re

from host_program.consul.config.redact import without_secrets
from host_program.system.output import PROGRAM, shorten
from host_program.system.process import run
from host_program.system.systemd import BACKUP, Unit

COMPLAINT = re.compile("error|fail|cannot|refuse|denied", re.IGNORECASE)
# systemd's words if a program was killed, or could not be started; then the program's own lines have no reason.
_ENDED_OUTSIDE = re.compile(r"OOM killer|Failed at step |code=(killed|dumped)")
JOIN = "consul-docker-host-join.service"
# These units run a command of this program, which puts its name before the reason why it fails.
COMMANDS = (BACKUP, JOIN)


def read_log(unit: Unit) -> str:
    """Return the end of the journal of the unit's present run; empty if this user may not read it."""
    field = f"_SYSTEMD_INVOCATION_ID={unit.invocation}" if unit.invocation else f"_SYSTEMD_UNIT={unit.name}"
    return run("journalctl", "-q", "-o", "cat", "-n", "400", field).out


def read_recent(unit: Unit, *, seconds: int, lines: int = 400) -> str:
    """Return what the unit's present run has logged in the last seconds; empty if it does not run."""
    if not unit.invocation:
        return ""
    field = f"_SYSTEMD_INVOCATION_ID={unit.invocation}"
    return run("journalctl", "-q", "-o", "cat", f"--since=-{seconds}s", "-n", str(lines), field).out


def probe_journal(units: dict[str, Unit]) -> dict[str, str]:
    """Return the last complaint of each failing unit that has one."""
    failing = (name for name, unit in units.items() if unit.is_failing or _is_refused(unit) or name == JOIN)
    complaints = {name: _last_complaint(name) for name in failing}
    return {name: complaint for name, complaint in complaints.items() if complaint}


def _is_refused(unit: Unit) -> bool:
    """Return whether systemd refuses the unit's files."""
    return unit.is_unusable and not unit.is_missing


def _last_complaint(unit: str) -> str:
    # The program's name is matched too, because the journal may not record the unit of a program that exits at once.
    # Any user may write a message with this name, but only the journal sets fields that begin with an underscore.
    name = unit.removesuffix(".service")
    fields = (f"_SYSTEMD_UNIT={unit}", "+", f"UNIT={unit}", "_UID=0", "+", f"SYSLOG_IDENTIFIER={name}", "_UID=0")
    lines = run("journalctl", "-q", "-o", "cat", "-n", "30", *fields).out.splitlines()
    if unit in COMMANDS:
        complaints = [line.partition(": ")[2] for line in lines if line.startswith(f"{PROGRAM}: ")]
        return shorten(complaints[-1]) if complaints else ""
    return shorten(without_secrets("", _find_cause(unit, lines)))


def _find_cause(unit: str, lines: list[str]) -> str:
    """Return the line that tells best why a unit has failed: systemd's if it saw the cause, else the program's."""
    of_systemd = [line.removeprefix(f"{unit}: ") for line in lines if line.startswith(f"{unit}: ")]
    if of_systemd and re.search(r"Refusing\.$|fatal error", of_systemd[-1]):
        return of_systemd[-1]
    exits = [number for number, line in enumerate(of_systemd) if "process exited" in line]
    # systemd logs what has ended a program just before its exit.
    last_exit = of_systemd[max(exits[-1] - 1, 0) : exits[-1] + 1] if exits else []
    outside = [line for line in last_exit if _ENDED_OUTSIDE.search(line)]
    own = [line for line in lines if COMPLAINT.search(line) and not line.startswith((f"{unit}:", "Failed to start "))]
    return "".join(outside[:1] or own[-1:] or last_exit[-1:])
