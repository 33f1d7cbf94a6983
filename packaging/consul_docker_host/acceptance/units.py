"""Find the units of a test host that have failed, keep restarting, or never start."""

import json
import time
from collections.abc import Iterator

from consul_docker_host.acceptance.host import WORK, InstalledHost, indented
from consul_docker_host.core.workspace import PROJECT

Unit = dict[str, str]
PROPERTIES = (
    "Id,Names,LoadState,ActiveState,SubState,Result,NRestarts,WantedBy,RequiredBy,UpheldBy,TriggeredBy,OnFailureOf,"
    "UnitFileState,ConditionResult"
)
FAILED_BEFORE, BASELINE = f"{WORK}/failed-before", f"{WORK}/baseline"
# A unit may have crashed for lack of a cluster. It then has to run so long without another crash.
WATCH_SECONDS = 30.0
JOURNAL_LINES = 6
SUFFIXES = (".service", ".socket", ".timer", ".path", ".mount", ".automount", ".swap", ".target")
# `init`, `join` and `apply` restart these themselves.
OURS = (PROJECT, "consul.service", "dnsmasq.service", "docker.service")


def show(host: InstalledHost, *names: str) -> dict[str, Unit]:
    """Return the properties of these units, by default of the overlay's and of all that run or have failed."""
    options = ["--state=running,activating,failed", f"--property={PROPERTIES}"]
    text = host.output(["systemctl", "show", *options, "--", *(names or ("*", *host.subject.units))])
    units = (dict(line.split("=", 1) for line in block.splitlines()) for block in text.split("\n\n"))
    return {unit["Id"]: unit for unit in units}


def excused(host: InstalledHost) -> list[str]:
    """Return the units of test.needs_network."""
    applications = {each.name for each in host.subject.applications}
    names = [name for name in host.subject.needs_network if name not in applications]
    return [name if name.endswith(SUFFIXES) else f"{name}.service" for name in names]


def note_failed(host: InstalledHost) -> None:
    """Remember the units that fail without the package, as some of a distribution do in a container."""
    host.put(FAILED_BEFORE, host.failed_units())


def note_baseline(host: InstalledHost) -> None:
    """Remember how often each unit has crashed until now, when the cluster works."""
    host.put(BASELINE, json.dumps({name: _crashes(unit) for name, unit in show(host).items()}))


def _crashes(unit: Unit) -> int:
    return int(unit.get("NRestarts") or 0) + unit["SubState"].startswith("auto-restart")


def _tested_units(host: InstalledHost) -> dict[str, Unit]:
    """Return the units except those that are excused, and those of applications, which have their own checks."""
    left_out = {*excused(host), *host.run(["cat", FAILED_BEFORE], check=False).stdout.split()}
    return {
        name: unit
        for name, unit in show(host).items()
        if left_out.isdisjoint(unit["Names"].split()) and not name.startswith(f"{PROJECT}-application@")
    }


def _with_journal(host: InstalledHost, name: str, state: str) -> str:
    lines = host.run(["journalctl", "--quiet", "--output=cat", "--lines=40", "--unit", name], check=False).stdout
    # Repeated starts repeat their lines, and systemd's own would crowd out the cause.
    noise = ("Started ", "Starting ", "Stopped ", "Stopping ", "Failed to start ", f"{name}: Scheduled restart")
    own = tuple(f"{name}: {word}" for word in ("Failed with result", "Start request", "Consumed", "Referenced"))
    kept = [line for line in lines.splitlines() if line.strip() and not line.startswith((*noise, *own))]
    return f"{name} {state}{indented(list(dict.fromkeys(reversed(kept)))[:JOURNAL_LINES][::-1])}"


def broken(host: InstalledHost) -> dict[str, str]:
    """Return the units that are down after a failure at this moment, each with its journal."""
    down = (name for name, unit in _tested_units(host).items() if _is_down(unit))
    return {name: _with_journal(host, name, "has failed") for name in down}


def _is_down(unit: Unit) -> bool:
    return unit["ActiveState"] == "failed" or unit["SubState"].startswith("auto-restart")


def faults(host: InstalledHost) -> dict[str, str]:
    """Return what is wrong with each unit. One that has crashed before, or is still starting, is watched."""
    baseline = json.loads(host.file(BASELINE).text)
    end = float(host.output(["stat", "--format=%Y", BASELINE])) + WATCH_SECONDS
    end += time.monotonic() - float(host.output(["date", "+%s"]))
    while True:
        units, found, is_open = _tested_units(host), {}, False
        for name, unit in units.items():
            is_watched = not name.startswith(OURS)
            if unit["ActiveState"] == "failed":
                found[name] = f"has failed ({unit['Result']})"
            elif _crashes(unit) > baseline.get(name, 0):
                found[name] = f"keeps restarting (crashes: {_crashes(unit)})"
            elif is_watched and (_crashes(unit) or unit["ActiveState"] == "activating"):
                is_open = True
                if time.monotonic() > end and unit["ActiveState"] == "activating":
                    found[name] = "keeps restarting" if _crashes(unit) else "does not finish starting"
        if not is_open or time.monotonic() > end:
            break
        time.sleep(1)
    return {**dict(_never_started(units, host)), **{name: _with_journal(host, name, found[name]) for name in found}}


def idle(host: InstalledHost) -> list[str]:
    """Return the units of the overlay that have not run."""
    units = show(host, *host.subject.units) if host.subject.units else {}
    return [name for name, unit in units.items() if _is_idle(unit)]


def _is_idle(unit: Unit) -> bool:
    return unit["ActiveState"] == "inactive" and unit["ConditionResult"] == "no"


def _never_started(units: dict[str, Unit], host: InstalledHost) -> Iterator[tuple[str, str]]:
    """Yield the units of the overlay that systemd refuses, or that wait for a `systemctl enable`."""
    remedy = f"add etc/systemd/system/{PROJECT}.target.d/NAME.conf to the overlay, with [Unit] and Wants="
    for name in filter(units.__contains__, host.subject.units):
        unit = units[name]
        is_wanted = any(unit.get(key) for key in ("WantedBy", "RequiredBy", "UpheldBy", "TriggeredBy", "OnFailureOf"))
        if unit["LoadState"] in {"bad-setting", "error"}:
            yield name, _with_journal(host, name, "cannot be loaded")
        elif _is_idle(unit) and unit["UnitFileState"] == "disabled" and not is_wanted:
            yield name, f"{name} is never started, because the package enables no unit: {remedy}{name}"
