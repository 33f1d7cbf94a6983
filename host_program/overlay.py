"""Let the running system follow the overlay after an upgrade: stop, restart or name what has read a changed file."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import partial
from typing import NamedTuple

from host_program import state
from host_program.settings import Host
from host_program.system import changes, systemd
from host_program.system.changes import Change
from host_program.system.files import matching, read_text
from host_program.system.output import PROGRAM, warn
from host_program.system.process import run

SUBJECT = "overlay"
LIST = f"/usr/share/{PROGRAM}/overlay"
ENTRY = re.compile(r"^(?:keep|replace) ([0-9a-f]{64}) (/.*)$", re.MULTILINE)
# A unit's file, or a file in the directory of its drop-ins.
UNIT_PATH = re.compile(r".*/systemd/system/([^/]+\.[a-z]+?)(\.d/[^/]+\.conf)?")
STARTED = re.compile(r"^[ \t]*(?:Wants|Requires|BindsTo|Upholds|Unit)[ \t]*=(.*)", re.MULTILINE)
_ENABLED = re.compile(r"^replace \S+ .*/systemd/system/[^/\n]+\.(?:wants|requires)/([^/\n]+)$", re.MULTILINE)
# The package has its own rules for these, and a target only names other units.
LEFT_OUT = re.compile(rf"(consul|dnsmasq|docker|{PROGRAM}-.*)\.service|.*\.target|.*%.*|-.*")
NEEDED_BY = ("WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy")
DNSMASQ_FILES = "/etc/dnsmasq.d/"


class Overlay(NamedTuple):
    """The digest of each file of one version, and the units that its units, drop-ins and symlinks start."""

    digests: dict[str, str]
    started: set[str]

    @property
    def units(self) -> set[str]:
        """The units whose own files it has."""
        found = (UNIT_PATH.fullmatch(path) for path in self.digests)
        return {match[1] for match in found if match and not match[2] and not LEFT_OUT.fullmatch(match[1])}


def find_started(text: str) -> list[str]:
    """Return the units that the text of units and drop-ins starts."""
    return " ".join(STARTED.findall(text)).replace("\\", " ").split()


def parse(text: str) -> Overlay:
    """Return the overlay of a text that has its list, and then the text of its units and drop-ins."""
    started = {name for name in (*find_started(text), *_ENABLED.findall(text)) if not LEFT_OUT.fullmatch(name)}
    return Overlay({path: digest for digest, path in ENTRY.findall(text)}, started)


def installed(host: Host) -> Overlay:
    """Return the overlay that the host has now."""
    listed = read_text(host.path(LIST))
    texts = (read_text(host.path(path)) for path in parse(listed).digests if UNIT_PATH.fullmatch(path))
    return parse("\n".join((listed, *texts)))


def after_upgrade(host: Host) -> Iterator[Change]:
    """Yield what follows from the differences between the former version's overlay and the installed one."""
    if not state.FORMER_OVERLAY.exists(host):
        return
    former = parse(state.FORMER_OVERLAY.read(host))
    current = installed(host)
    changed = {path for path, _ in former.digests.items() ^ current.digests.items()}
    yield from _stop(former, current)
    yield from _restart(host, current, changed)
    if _reads(host, matching(host, f"{DNSMASQ_FILES}*"), changed) or any(DNSMASQ_FILES in path for path in changed):
        # Without its record, dnsmasq counts as stale.
        yield from changes.remove(host, SUBJECT, state.DNSMASQ_STARTED)
    yield from changes.remove(host, SUBJECT, state.FORMER_OVERLAY)


def _stop(former: Overlay, current: Overlay) -> Iterator[Change]:
    """Stop the units whose files are gone or now mask them, and those that nothing wants any more."""
    gone = [unit.name for unit in show_units(former.units - current.units) if unit.is_missing and not unit.is_stopped]
    unwanted = [unit.name for unit in show_units(former.started - current.started) if not unit.is_stopped]
    masked = [
        unit.name for unit in show_units(_changed_units(former, current)) if unit.is_masked and not unit.is_stopped
    ]
    names = sorted({*gone, *masked, *(name for name in unwanted if _is_unneeded(name))})
    if names:
        # It is awaited, because a renamed unit may need the former one's port.
        yield Change(SUBJECT, f"stop {', '.join(names)}", partial(_end, names))


def _changed_units(former: Overlay, current: Overlay) -> set[str]:
    return Overlay(dict(current.digests.items() - former.digests.items()), set()).units


def _end(names: list[str]) -> None:
    run("systemctl", "stop", *names, seconds=120)
    run("systemctl", "reset-failed", *names, seconds=30)


def _is_unneeded(name: str) -> bool:
    done = run("systemctl", "show", "--value", f"--property={','.join(NEEDED_BY)}", name, seconds=30)
    return done.is_ok and not done.out.strip()


def _restart(host: Host, current: Overlay, changed: set[str]) -> Iterator[Change]:
    """Restart the overlay's own units if a file of theirs, or one that they name, has changed. Name any other unit."""
    files: dict[str, list[str]] = {}
    for match in filter(None, map(UNIT_PATH.fullmatch, sorted({*current.digests, *changed}))):
        files.setdefault(match[1], []).append(match[0])
    for name, paths in files.items():
        is_changed = changed.intersection(paths) or _reads(host, paths, changed)
        if name.endswith(".target") or not is_changed:
            continue
        running = (each for each in show_units({name}) if each.active in systemd.UP)
        for unit in (each.name for each in running if not each.is_missing and not each.is_masked):
            if name in current.units or name in current.started:
                yield changes.command(SUBJECT, f"restart {unit}", "systemctl", "--no-block", "try-restart", unit)
            else:
                line = f"{PROGRAM}: a drop-in of {unit} has changed; to apply it: systemctl restart {unit}"
                yield Change(SUBJECT, f"report that {line}", partial(warn, line))


def _reads(host: Host, files: Iterable[str], changed: set[str]) -> bool:
    """Return whether one of the files names a changed path."""
    text = "\n".join(read_text(host.path(path)) for path in files)
    return any(path in text for path in changed)


def show_units(names: set[str]) -> list[systemd.Unit]:
    """Return the units of these names; a template stands for its instances."""
    return list(systemd.show(*sorted(name.replace("@.", "@*.") for name in names)).values()) if names else []
