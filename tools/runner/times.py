"""tests/times.toml: how many seconds each group of tests takes, so that shards are balanced on every machine.

The file is committed: machines of a pipeline start without a cache, and all of them must split the tests alike.
tests/times-long.toml has the same for --long, which takes hours and is therefore recorded shard by shard, each group
with the commit at which it passed.
"""

import json
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.core.checkout import clean_commit
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace, write_text
from tools.runner.results import SuiteResult
from tools.runner.shards import file_of

Times = dict[str, dict[str, float]]
HEAD = """\
# Seconds of each suite's groups of tests in the short form, by which `./inv test --shard K/N` is balanced.
# `./inv test.times` writes this file from the last complete runs in this checkout.
"""
# The table with the seconds of a whole command, and its only key.
RUNS, PLAIN = "runs", "./inv test"
COMMIT_DIGITS = 8
LONG_HEAD = """\
# Seconds of each group in the long form, by which `./inv test --long --shard K/N` is balanced, and the commit at which
# it passed. A number alone is an estimate for a group that is still to be run: `./inv test --long --shard next` runs
# such groups for an hour. `./inv test.times` adds those that have passed in this checkout.
"""


def times_file(work: Workspace, *, is_long: bool = False) -> Path:
    """Return the committed file."""
    return work.root / "tests" / ("times-long.toml" if is_long else "times.toml")


def results_folder(work: Workspace) -> Path:
    """Return where the last run of each suite is recorded."""
    return work.build / "results"


def read_times(work: Workspace, *, is_long: bool = False) -> Times:
    """Return the seconds of each group by its suite; a group without a long time counts with its short one."""
    long = _long_entries(work) if is_long else {}
    return {suite: _times(table | long.get(suite, {})) for suite, table in _entries(times_file(work)).items()}


def _long_entries(work: Workspace) -> dict[str, dict[str, Any]]:
    path = times_file(work, is_long=True)
    return _entries(path) if path.exists() else {}


def passed_groups(work: Workspace) -> set[str]:
    """Return the groups that have a recorded pass in the long form."""
    return {group for table in _long_entries(work).values() for group, entry in table.items() if _commit(entry)}


def _commit(entry: Any) -> str:
    return str(entry["commit"]) if isinstance(entry, dict) else ""


def _seconds(entry: Any) -> float:
    return float(entry["seconds"] if isinstance(entry, dict) else entry)


def _times(table: Mapping[str, Any]) -> dict[str, float]:
    return {group: _seconds(entry) for group, entry in table.items()}


def _entries(path: Path) -> dict[str, dict[str, Any]]:
    """Return the entries of each suite as they are written; BuildError unless each has its seconds."""
    try:
        tables = tomllib.loads(path.read_text())
        for table in tables.values():
            _times(table)
    except (OSError, AttributeError, KeyError, TypeError, ValueError) as error:
        raise BuildError(
            f"{path}: {error}", hint="./inv test.times writes it, after a run of ./inv test --all"
        ) from error
    return tables


def times_text(times: Mapping[str, Mapping[str, Any]], head: str = HEAD) -> str:
    """Return the file's text; suites keep the order that they have, groups are sorted."""
    lines = [head]
    for suite, groups in times.items():
        lines.append(f"[{suite}]")
        for group, entry in sorted(groups.items()):
            value = f"{max(_seconds(entry), 0.1):.1f}"
            if commit := _commit(entry):
                value = f'{{ seconds = {value}, commit = "{commit}" }}'
            lines.append(f"{json.dumps(group)} = {value}")
        lines.append("")
    return "\n".join(lines)


def save_run(work: Workspace, result: SuiteResult, *, at_once: int = 1) -> None:
    """Record a complete run of a suite in its short form, for `test.times` and `release`."""
    record = {
        "commit": clean_commit(work.root),
        "seconds": result.seconds,
        "at_once": at_once,
        "failures": len(result.failures),
        "groups": result.group_seconds(),
    }
    write_text(results_folder(work) / f"{result.suite}.json", json.dumps(record, indent=1) + "\n")


def save_long_run(work: Workspace, result: SuiteResult, *, commit: str = "") -> None:
    """Add the groups that have passed in the long form to those of earlier shards, for `test.times`.

    ``commit`` is empty for a checkout with changes, whose run gives only estimates.
    """
    name = f"{result.suite}.long"
    incomplete = {case.group for case in result.cases if case.outcome.is_bad or case.needs}
    groups = (read_run(work, name) or {}) | {
        group: {"seconds": seconds, "commit": commit[:COMMIT_DIGITS]}
        for group, seconds in result.group_seconds().items()
    }
    passed = {group: entry for group, entry in groups.items() if group not in incomplete}
    write_text(results_folder(work) / f"{name}.json", json.dumps(passed, indent=1) + "\n")


def read_run(work: Workspace, name: str) -> dict[str, Any] | None:
    """Return the last complete run of a suite, or of a kind of budget.py; None where none is recorded."""
    try:
        record = json.loads((results_folder(work) / f"{name}.json").read_text())
    except OSError, ValueError:
        return None
    return record if isinstance(record, dict) else None


def rewrite_times(work: Workspace, suites: tuple[str, ...]) -> tuple[str, ...]:
    """Write the files from the recorded runs and return their suites; those without a good run keep their times."""
    path = times_file(work)
    former = read_times(work) if path.exists() else {}
    runs = {suite: run for suite in suites if (run := read_run(work, suite)) and not run["failures"]}
    long_runs = {suite: run for suite in suites if (run := read_run(work, f"{suite}.long"))}
    plain = read_run(work, "warm")
    if not (runs or long_runs or plain):
        raise BuildError(
            f"{results_folder(work)}: contains no complete run without a failure", hint="run ./inv test --all"
        )
    groups_by_suite = {suite: runs[suite]["groups"] if suite in runs else former.get(suite, {}) for suite in suites}
    groups_by_suite[RUNS] = {PLAIN: plain["seconds"]} if plain else former.get(RUNS, {})
    write_text(path, times_text({suite: groups for suite, groups in groups_by_suite.items() if groups}))
    if long_runs:
        known = _long_entries(work)
        long = {suite: _existing(work, known.get(suite, {}) | long_runs.get(suite, {})) for suite in suites}
        text = times_text({suite: groups for suite, groups in long.items() if groups}, LONG_HEAD)
        write_text(times_file(work, is_long=True), text)
    return (*runs, *(f"{suite} (long)" for suite in long_runs), *([PLAIN] if plain else []))


def _existing(work: Workspace, groups: Mapping[str, Any]) -> dict[str, Any]:
    """Return the groups without those whose file is gone."""
    files = {group: file_of(group) for group in groups}
    return {group: groups[group] for group, file in files.items() if "/" not in file or (work.root / file).exists()}
