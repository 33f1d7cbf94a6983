"""Keep the results that benchmarks print: each run notes them, `./inv bench.record` puts the last ones into docs/."""

import contextlib
import json
import os
import platform
import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say, table, warn
from consul_docker_host.core.workspace import Workspace, write_text
from consul_docker_host.testbed.consul_binary import VERSION
from tools.docs.figures import Bar, Benchmark, Figure, Measured, benchmarks_text, figures_file, number, read_benchmarks
from tools.release.version import current_version
from tools.runner.results import results_folder

# A machine is busy if other work takes more than this many cores before a benchmark begins.
BUSY_CORES = 0.3


def cores_in_use(seconds: float = 0.5) -> float:
    """Return how many cores work now. The load average would remember the previous benchmark."""

    def idle() -> float:
        return float(Path("/proc/uptime").read_text(encoding="ascii").split()[1])

    before, begin = idle(), time.monotonic()
    time.sleep(seconds)
    return (os.cpu_count() or 1) - (idle() - before) / (time.monotonic() - begin)


def machine() -> str:
    """Return the shape of this machine, and whether others use it as well."""
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    release = ".".join(platform.release().split(".")[:2])
    cores = f"{os.cpu_count()} cores ({model[1] if model else platform.machine()})"
    busy = ", busy" if cores_in_use() > BUSY_CORES else ""
    return f"{cores}, {memory:.0f} GiB, {platform.system()} {release}{busy}"


@contextlib.contextmanager
def measuring(work: Workspace, task: str, *, rounds: int) -> Iterator[Path]:
    """Give the file for the notes of a run. Only a run that comes to its end can be recorded."""
    notes, shape, begin = results_folder(work) / f"{task}.jsonl", machine(), time.monotonic()
    if shape.endswith("busy"):
        warn("other programs use the processor, which distorts the results")
    notes.parent.mkdir(parents=True, exist_ok=True)
    notes.unlink(missing_ok=True)
    try:
        yield notes
    except BaseException:
        notes.unlink(missing_ok=True)
        raise
    day, seconds = datetime.now(tz=UTC).strftime("%Y-%m-%d"), round(time.monotonic() - begin)
    versions = {"version": current_version(work), "consul": VERSION}
    _append(notes, {"day": day, **versions, "machine": shape, "rounds": rounds, "seconds": seconds})
    say(f"{task} took {seconds} s on {shape}")


def _append(path: Path, line: dict[str, Any]) -> None:
    with path.open("a") as notes:
        notes.write(json.dumps(line) + "\n")


def report(notes: Path | None, *results: Measured) -> None:
    """Print results, and add them to the notes of a run."""
    for measured in results:
        say(_as_text(measured))
        if notes:
            _append(notes, {f"{type(measured).__name__.lower()}s": measured})


def _as_text(measured: Measured) -> str:
    if isinstance(measured, Figure):
        goal = measured.goal and f" (goal {measured.goal}: {'met' if measured.meets_goal else 'missed'})"
        return f"{measured.subject}: {measured.value}{goal}"
    if isinstance(measured, Bar):
        return f"{measured.chart}: {number(measured.value):>7}  {measured.name}"
    return "\n".join(table(measured.rows[0], measured.rows[1:]))


def record(work: Workspace) -> tuple[str, ...]:
    """Move the results of the last runs to docs/figures.toml, beside those of other tasks; return the tasks."""
    runs = {path: _read_notes(path) for path in sorted(results_folder(work).glob("bench.*.jsonl"))}
    # The notes of a run that was killed lack their last line.
    new = {path: Benchmark(**run) for path, run in runs.items() if "day" in run}
    if not new:
        reason = "no benchmark has run in this checkout since the last record"
        raise BuildError(reason, hint="run one first, such as ./inv bench.dns")
    recorded = read_benchmarks(work) | {path.stem: each for path, each in new.items()}
    write_text(figures_file(work), benchmarks_text(recorded))
    # They would later replace newer results that come from another checkout.
    for path in new:
        path.unlink()
    return tuple(path.stem for path in new)


def _read_notes(path: Path) -> dict[str, Any]:
    """Return the notes of a run as a table of docs/figures.toml."""
    found: dict[str, Any] = {}
    for line in path.read_text().splitlines():
        for key, value in json.loads(line).items():
            found[key] = [*found.get(key, ()), value] if isinstance(value, list) else value
    return found
