"""Check the item "units": the overlay's systemd units; it is listed only if one has failed or keeps restarting."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from host_program import overlay, state
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken
from host_program.settings import Host
from host_program.system.files import matching, read_text
from host_program.system.output import PROGRAM, shorten
from host_program.system.process import run
from host_program.system.systemd import Unit

# A unit's file, or a file in the directory of its drop-ins.
UNIT_FILE = re.compile(r"^\S+ \S+ (\S*/systemd/system/([^/\n]+\.[a-z]+?)(?:\.d/[^/\n]+\.conf)?)$", re.MULTILINE)
# After systemd has restarted a unit by itself, it must run this long.
RECOVERY_SECONDS = 15
LOG_LINES = 3


class Failed(NamedTuple):
    """A unit that has failed, restarts or does not exist, and the last lines of its journal."""

    unit: Unit
    log: str


def show_units(host: Host) -> list[Unit]:
    """Return the overlay's units, and the one that loads a disk image's containers."""
    names = {name for name in _names(host) if not overlay.LEFT_OUT.fullmatch(name)}
    if matching(host, f"{state.PRELOAD}/*"):
        names.add(f"{PROGRAM}-preload.service")
    return overlay.show_units(names)


def probe_units(host: Host) -> tuple[Failed, ...]:
    """Return those of these units that do not work."""
    units = show_units(host)
    # A service may well want a unit that only some hosts have, so only those of a target count.
    wanted = {each for path, name in _files(host) if name.endswith(".target") for each in _started_by(host, path)}
    return tuple(
        Failed(unit, _log(unit.name))
        for unit in units
        if unit.is_failing or unit.has_just_crashed(RECOVERY_SECONDS) or (unit.is_unusable and unit.name in wanted)
    )


def _files(host: Host) -> list[tuple[str, str]]:
    return UNIT_FILE.findall(read_text(host.path(overlay.LIST)))


def _started_by(host: Host, path: str) -> list[str]:
    return overlay.find_started(read_text(host.path(path)))


def _names(host: Host) -> Iterator[str]:
    for path, name in _files(host):
        yield name
        yield from _started_by(host, path)
        if name.endswith((".timer", ".path", ".socket")):
            yield f"{name.rpartition('.')[0]}.service"


def _log(unit: str) -> str:
    lines = run("journalctl", "--quiet", "--boot", "--output=cat", "--lines=30", f"--unit={unit}").out.splitlines()
    # systemd's own lines about a restart would push the cause out.
    noise = re.compile(
        r"(Started|Starting|Stopped|Stopping|Failed to start) "
        r"|.*: (Scheduled|Start request|Failed with|Consumed|Deactivated)"
    )
    kept = dict.fromkeys(line.removeprefix(f"{unit}: ") for line in reversed(lines) if not noise.match(line))
    return " | ".join(map(shorten, reversed(list(kept)[:LOG_LINES])))


def describe(failed: Failed) -> str:
    """Return what is wrong with a unit."""
    unit, log = failed
    if unit.is_missing:
        return f"{unit.name}: is wanted, but does not exist"
    state = "has failed" if unit.active == "failed" else "keeps restarting"
    return f"{unit.name}: {'cannot be loaded' if unit.is_unusable else state}{f'; its log: {log}' if log else ''}"


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each such unit."""
    for failed in probe_units(facts.host):
        name = failed.unit.name
        remedy = f"journalctl -u {name}; after a fix: systemctl reset-failed {name} && systemctl start {name}"
        if failed.unit.is_missing:
            remedy = "correct Wants= in the overlay, or add the unit"
        yield broken(describe(failed), remedy)
