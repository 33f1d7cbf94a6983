"""Runs one test many times, beside a load: whether it is flaky is measured, not guessed."""

import ast
import difflib
import functools
import os
import shutil
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace, write_text
from tools.runner.load import MOST as MOST_LOAD
from tools.runner.load import running_load
from tools.runner.results import NOT_CALLED, Outcome, read_record, results_folder
from tools.runner.suites import NO_TESTS, SUITE_TIMEOUT, SUITES, TESTED_VARIABLE, tested
from tools.runner.summary import skipped_lines

MOST_TIMES = 1000
USAGE_ERROR = 4  # pytest's exit code for a test that is not there


@dataclass(frozen=True, slots=True, kw_only=True)
class Wanted:
    """The test to repeat, as pytest names it, and how often beside how much load."""

    case: str
    suite: str
    times: int
    load: int
    is_long: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Round:
    """How one run ended; ``text`` is empty where it passed."""

    seconds: float
    text: str = ""


def wanted(work: Workspace, name: str, *, times: str, load: str, is_long: bool) -> Wanted:
    """Return what is asked for; BuildError has all mistakes."""
    mistakes: list[str] = []
    count = number(times, "--times", 1, MOST_TIMES, mistakes)
    processes = number(load, "--load", 0, MOST_LOAD, mistakes)
    case = case_named(work, name, mistakes)
    folder = case.partition("/")[2].partition("/")[0]
    suite = next((suite.name for suite in SUITES.values() if folder in suite.folders), "")
    if mistakes:
        raise BuildError("\n".join(mistakes), hint="./inv --help test.repeat shows the options")
    return Wanted(case=case, suite=suite, times=count, load=processes, is_long=is_long)


def number(text: str, option: str, lowest: int, highest: int, mistakes: list[str]) -> int:
    """Return an option's whole number."""
    if text.isascii() and text.isdigit() and lowest <= int(text) <= highest:
        return int(text)
    mistakes.append(f"{option} {text}: must be between {lowest} and {highest}")
    return lowest


def case_named(work: Workspace, name: str, mistakes: list[str]) -> str:
    """Return the test that a name means: a file, a test of a file, or a test's own name where only one file has it."""
    plain, bracket, parameters = name.partition("[")
    file, colons, test = plain.partition("::")
    tests = dict(tests_of(work))
    if file.startswith("tests/") or file.endswith(".py"):
        paths = sorted({path for path, _ in tests})
        if file not in paths:
            mistakes.append(f"{name}: no such file of tests{nearest(file, paths)}")
        elif colons and (file, test) not in tests:
            mistakes.append(f"{name}: no such test{nearest(test, [title for path, title in tests if path == file])}")
        return name
    files = [path for path, title in tests if title == plain]
    if len(files) > 1:
        mistakes.append(f"{name}: {len(files)} files have a test of this name; give one of {', '.join(files)}")
    elif not files:
        mistakes.append(f"{name}: no such test{nearest(plain, [title for _, title in tests])}")
    return f"{files[0]}::{plain}{bracket}{parameters}" if files else ""


def tests_of(work: Workspace) -> Iterator[tuple[tuple[str, str], None]]:
    """Yield the file and the name of every test of the suites."""
    for folder in (folder for suite in SUITES.values() for folder in suite.folders):
        for path in sorted((work.root / "tests" / folder).rglob("test_*.py")):
            for name in tests_in(path.read_text()):
                yield (str(path.relative_to(work.root)), name), None


@functools.cache
def tests_in(source: str) -> tuple[str, ...]:
    """Return the names of the tests in a module's source; all modules together take a second to parse."""
    nodes = ast.parse(source).body
    return tuple(node.name for node in nodes if isinstance(node, ast.FunctionDef) and node.name.startswith("test_"))


def nearest(word: str, names: list[str]) -> str:
    """Return the nearest name as a question."""
    near = difflib.get_close_matches(word, names, n=1, cutoff=0.5)
    return f"; did you mean {near[0]}?" if near else ""


def repeat(work: Workspace, chosen: Wanted) -> None:
    """Run the test as often as asked and print the report; BuildError where a run failed."""
    folder = results_folder(work) / "repeat"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    say(f"== {chosen.case}: {chosen.times} times, load {chosen.load}")
    rounds = []
    with running_load(chosen.load):
        for place in range(1, chosen.times + 1):
            attempt = run_once(work, chosen)
            rounds.append(attempt)
            if attempt.text:
                write_text(folder / f"{place}.txt", attempt.text)
            result = f"failed: {folder / f'{place}.txt'}" if attempt.text else "passed"
            say(f"{place} of {chosen.times}: {attempt.seconds:.1f} s, load {os.getloadavg()[0]:.1f}: {result}")
    conclude(chosen, rounds, folder)


def run_once(work: Workspace, chosen: Wanted, *, options: Sequence[str] = ()) -> Round:
    """Run the test once and return how it ended; ``options`` are further ones for pytest."""
    given = [Path(option.partition("=")[2]) for option in options if option.startswith("--report-log=")]
    record = given[-1] if given else results_folder(work) / "repeat.jsonl"
    record.unlink(missing_ok=True)
    argv = [sys.executable, "-m", "pytest", chosen.case, "-q", f"--report-log={record}", *options]
    if chosen.is_long:
        argv.append("--long")
    begin = time.monotonic()
    # The caller's own variables, such as FPM_GEMS, count as they do in `inv test`.
    variables = {**os.environ, TESTED_VARIABLE: str(tested(work).dist)}
    result = run(argv, cwd=work.root, env=variables, timeout=SUITE_TIMEOUT, check=False)
    seconds = time.monotonic() - begin
    if result.returncode in {NO_TESTS, USAGE_ERROR}:
        reason = f"{chosen.case}: pytest selected no test\n{result.output.strip()}"
        raise BuildError(reason, hint="a test of the long form needs --long")
    cases = read_record(record, chosen.suite)
    if result.returncode == 0 and not any(case.outcome is Outcome.passed for case in cases):
        raise BuildError(f"{chosen.case}: no test ran", hint="\n  ".join(skipped_lines(cases)) or NOT_CALLED)
    return Round(seconds=seconds, text=(result.output or "no output") if result.returncode else "")


def conclude(chosen: Wanted, rounds: list[Round], folder: Path) -> None:
    """Print how often it passed, and how fast; BuildError where it did not always."""
    seconds = [attempt.seconds for attempt in rounds]
    failed = [place for place, attempt in enumerate(rounds, 1) if attempt.text]
    passed = len(rounds) - len(failed)
    say(f"== passed {passed} of {len(rounds)}; fastest {min(seconds):.1f} s, slowest {max(seconds):.1f} s")
    if failed:
        raise BuildError(
            f"{chosen.case}: failed {len(failed)} of {len(rounds)} times",
            hint=f"first failure: {folder / f'{failed[0]}.txt'}",
        )
