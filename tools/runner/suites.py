"""Run the test suites and linters for the tasks: their pytest directories, options and time limits."""

import os
import shlex
import sys
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from consul_docker_host.acceptance.report import report_file
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.report import say
from consul_docker_host.core.run import follow
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.testbed import tools
from consul_docker_host.testbed.distributions import select
from tools.runner.choices import Choice
from tools.runner.junit import merge_retry, write_junit
from tools.runner.results import (
    FIGURES_VARIABLE,
    NOT_CALLED,
    Case,
    Outcome,
    SuiteResult,
    after_retry,
    first_line,
    needs_reason,
    read_record,
    results_folder,
    step_result,
)
from tools.runner.scratch import in_memory
from tools.runner.summary import conclude
from tools.runner.together import Run, run_together

# Ends a suite that hangs. None takes as long in its long form.
SUITE_TIMEOUT = 4 * 3600.0
# A user may look at a failed machine for as long as it takes.
KEPT_TIMEOUT = 24 * 3600.0
# The variable in which the tests find the directory with the artefacts.
TESTED_VARIABLE = "CONSUL_DOCKER_HOST_TEST_DIST"
# Set where the artefacts under test are those of a user's settings.
FLAVOUR_VARIABLE = "CONSUL_DOCKER_HOST_TEST_FLAVOUR"
FAILED = frozenset({1, 2})  # pytest's exit codes where tests failed, or their files could not be read
NO_TESTS = 5  # pytest's exit code where nothing was selected
# pytest's options whose value, in a word of its own, is a path.
PATH_OPTIONS = frozenset({"--ignore", "--deselect", "--rootdir", "--confcutdir", "--basetemp", "-c", "--config-file"})
# These build with fpm where there is one.
BUILDING = frozenset({"verify", "unit", "package", "smoke", "install", "attack", "clients", "deploy", "image"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Suite:
    """A part of the tests: its directories below tests/, and how many of its tests run in parallel.

    At most as many ``workers`` run as there are processors, and ``beside`` them as many as the waiting of the others
    leaves time for. Tests that are ``independent`` go to whichever worker is free; those of a test stay with one. A
    suite that ``takes_packages`` needs built packages. One that is ``emulating`` boots machines whose processors
    are emulated, which occupies all cores.

    A suite on hosts that has the machine to itself runs twice its ``workers``, which is the load of two suites.
    """

    name: str
    folders: tuple[str, ...]
    workers: int = 0
    beside: int = 0
    independent: bool = False
    takes_packages: bool = False
    emulating: bool = False

    def processes(self, *, is_alone: bool, cores: int = 2) -> int:
        """Return how many of its tests run at a time."""
        count = max(1, min(self.workers, cores))
        is_doubled = is_alone and self.takes_packages and (self.workers or self.emulating)
        return 2 * count if is_doubled else count + self.beside


SUITES = {
    suite.name: suite
    for suite in (
        # A third of their time is waiting: for a disk, for a limit that is to be reached, for a server's answer.
        Suite(name="unit", folders=("unit", "host"), workers=2, beside=1, independent=True),
        Suite(name="package", folders=("package",), workers=2, beside=1, independent=True),
        Suite(name="smoke", folders=("smoke",), workers=2, takes_packages=True),
        Suite(name="install", folders=("install",), workers=2, beside=1, takes_packages=True),
        Suite(name="attack", folders=("attack",), workers=2, takes_packages=True),
        # One process boots its four hosts, and runs each client on all of them at the same time.
        Suite(name="clients", folders=("clients",), takes_packages=True),
        # It publishes and serves the repository itself, but installs the built packages.
        Suite(name="repository", folders=("repository",), workers=2, takes_packages=True),
        # The tests of a fleet depend on each other; two fleets run in parallel, because they mostly wait.
        Suite(name="deploy", folders=("deploy",), workers=2, takes_packages=True),
        # A guest occupies a core, so beside another suite their tests run one at a time.
        Suite(name="vm", folders=("vm",), takes_packages=True, emulating=True),
        Suite(name="image", folders=("image",), takes_packages=True, emulating=True),
    )
}
ALL = tuple(SUITES)
# These start first, because a long suite that started last would run alone at the end.
LONGEST = ("install", "unit", "vm", "deploy", "image")
# What `./inv test --all` runs: two steps without pytest, then the suites.
EVERYTHING = ("lint", "verify", *ALL)


def needs_of(name: str, *, with_slow: bool = True) -> list[str]:
    """Return what a suite, lint or verify needs of the machine, apart from fpm and a container engine."""
    if name == "lint":
        return ["actionlint"]
    wanted = [each for each in tools.packages().values() if each.is_needed([name])]
    suite = SUITES.get(name)
    if suite and not suite.takes_packages and not with_slow:
        wanted = [each for each in wanted if not each.only_slow]
    root = ["root"] if suite and suite.emulating else []
    return [*root, "consul", *(each.name for each in wanted)]


def install_tools(
    names: Collection[str], *, with_slow: bool = True, meanwhile: Callable[[], None] = lambda: None
) -> Mistakes:
    """Install what these suites need as far as possible, and return what went wrong."""
    needs = [need for name in names for need in needs_of(name, with_slow=with_slow)]
    if BUILDING & set(names):
        needs += ["fpm", *(each.name for each in tools.packages().values() if each.is_needed(["fpm"]))]
    return tools.install(needs, meanwhile)


def prepare(work: Workspace, needs: Collection[str]) -> None:
    """Install the tools of the suites (or "verify") in ``needs``; BuildError if one cannot be had."""
    del work
    install_tools(needs).refuse()


def lacking(name: str) -> list[str]:
    """Return what the machine lacks for a step, or for a suite on hosts; other tests name their own needs."""
    if name in SUITES and not SUITES[name].takes_packages:
        return []
    return [need for need in (*needs_of(name), *(["fpm"] if name == "verify" else [])) if not tools.is_present(need)]


def left_out(suite: str, what: str) -> tuple[Case, ...]:
    """Return one skipped entry for what the machine cannot run of a suite or step; none if it lacks nothing."""
    missing = lacking(suite)
    return (Case(suite=suite, name=what, outcome=Outcome.skipped, reason=needs_reason(missing)),) if missing else ()


def scenario_options(work: Workspace, *, distro: str, word: str) -> str:
    """Return pytest's options for one distribution and one test; BuildError lists the known ones for a wrong name."""
    known = sorted(path.stem.removeprefix("test_") for path in (work.root / "tests" / "install").glob("test_*.py"))
    mistakes = Mistakes()
    with mistakes.collected():
        select(distro)
    with mistakes.collected():
        if word and not [name for name in known if word in name]:
            raise BuildError(f"--story {word}: matches no scenario", hint="known: " + ", ".join(known))
    mistakes.refuse()
    return shlex.join(f"--{name}={value}" for name, value in (("distro", distro), ("story", word)) if value)


def pytest_command(suite: Suite, *, choice: Choice, args: str, root: Path) -> list[str]:
    """Return the argv of one suite; tests that ``args`` names are run instead of the whole suite."""
    words = shlex.split(args)
    folders = [] if names_tests(words, root) else [f"tests/{folder}" for folder in suite.folders]
    argv = [sys.executable, "-m", "pytest", *folders, "-q", "-rfE", "--durations=5"]
    workers = suite.processes(is_alone=is_alone(choice, words, root), cores=os.cpu_count() or 1)
    if suite.workers or workers > 1:
        argv += ["-n", str(workers), "--dist", "worksteal" if suite.independent else "loadgroup"]
    if suite.independent:
        # Otherwise a run leaves a million files, and a later one waits minutes for their removal.
        argv += ["-o", "tmp_path_retention_policy=failed"]
    if choice.is_long:
        argv.append("--long")
    if choice.is_kept:
        argv.append("--keep")
    return [*argv, *words]


def is_alone(choice: Choice, words: Sequence[str], root: Path) -> bool:
    """Return whether a whole suite, or a shard of it, has the machine to itself."""
    is_selection = names_tests(words, root) or any(word.startswith(("--story", "-k")) for word in words)
    return choice.at_once == 1 and not (choice.is_kept or is_selection)


def names_tests(words: Sequence[str], root: Path) -> bool:
    """Return whether one of pytest's arguments is a file or directory of tests, or a test in one."""
    positions = [place for place, word in enumerate(words) if word.startswith("tests/")]
    is_value = [place > 0 and words[place - 1] in PATH_OPTIONS for place in positions]
    return any(
        not value and (root / words[place].partition("::")[0]).exists()
        for place, value in zip(positions, is_value, strict=True)
    )


def run_suite(
    work: Workspace,
    suite: Suite,
    *,
    choice: Choice | None = None,
    args: str = "",
    log: Path | None = None,
) -> SuiteResult:
    """Run one suite and return its tests; groups with a failure are run again as often as ``choice`` allows.

    With ``log`` all output goes to that file.
    """
    choice = choice or Choice()
    if skipped := left_out(suite.name, "all tests"):
        return SuiteResult(suite=suite.name, cases=skipped, seconds=0.0)
    begin = time.monotonic()
    argv = pytest_command(suite, choice=choice, args=args, root=work.root)
    print_or_log(log, f"== {suite.name}: {' '.join(f'tests/{folder}' for folder in suite.folders)}")
    if suite.processes(is_alone=is_alone(choice, shlex.split(args), work.root)) > suite.processes(is_alone=False):
        choice = replace(choice, at_once=2)  # for its timeouts, which follow the load
    folder = results_folder(work)
    folder.mkdir(parents=True, exist_ok=True)
    report, second = report_file(choice.junit or folder, suite.name), folder / f"{suite.name}.retry.xml"

    def attempt(more: list[str], xml: Path) -> tuple[Case, ...]:
        xml.unlink(missing_ok=True)
        if choice.junit:
            more += [f"--junitxml={xml}", "-o", f"junit_suite_name={suite.name}", "-o", "junit_family=xunit1"]
        return recorded(work, suite, [*argv, *more], choice=choice, may_be_empty=bool(choice.shard), log=log)

    cases = attempt([f"--shard={choice.shard}"] if choice.shard else [], report)
    for number in range(1, choice.retries + 1):
        failed = frozenset(case.group for case in cases if case.outcome.is_bad and case.group)
        if not failed:
            break
        print_or_log(log, f"== {suite.name}: retry {number} of {choice.retries}: {', '.join(sorted(failed))}")
        cases = after_retry(cases, attempt([f"--group={group}" for group in sorted(failed)], second))
        if report.exists() and second.exists():
            merge_retry(report, second)
    return SuiteResult(suite=suite.name, cases=cases, seconds=time.monotonic() - begin)


def print_or_log(log: Path | None, line: str) -> None:
    """Print a line, or add it to the output of a suite that runs beside others."""
    if log is None:
        say(line)
        return
    with log.open("a") as file:
        file.write(line + "\n")


def record_file(work: Workspace, suite: str) -> Path:
    """Return the file in which pytest records a suite's tests."""
    return results_folder(work) / f"{suite}.jsonl"


def environment_of(work: Workspace, choice: Choice) -> dict[str, str]:
    """Return what pytest finds in its environment, beside the caller's."""
    at_once = {"CONSUL_DOCKER_HOST_TEST_AT_ONCE": str(choice.at_once)}
    flavour = {FLAVOUR_VARIABLE: "yes" if choice.is_flavour else ""}
    return {**work.bytecode, **at_once, **flavour, TESTED_VARIABLE: str(tested(work).dist)}


def tested(work: Workspace) -> Workspace:
    """Return the workspace with the artefacts under test, which are not in dist/: that may have a user's own."""
    return replace(work, out=work.build / "tested")


def timeout_of(choice: Choice) -> float:
    """Return how many seconds a suite may take."""
    return KEPT_TIMEOUT if choice.is_kept else SUITE_TIMEOUT


def recorded(
    work: Workspace, suite: Suite, argv: Sequence[str], *, choice: Choice, may_be_empty: bool, log: Path | None = None
) -> tuple[Case, ...]:
    """Run pytest and return the tests that it recorded; a run that ended in another way is one more test."""
    record = record_file(work, suite.name)
    record.unlink(missing_ok=True)
    command, env = [*argv, f"--report-log={record}"], environment_of(work, choice)
    # The slow tests write disk images.
    if suite.independent and choice.is_default:
        env |= in_memory()
    try:
        code = follow(command, cwd=work.root, env=env, timeout=timeout_of(choice), log=log)
        reason = f"pytest exited with {code}: see its messages above"
    except BuildError as error:
        code, reason = -1, first_line(error.message)
    cases = read_record(record, suite.name)
    if code == 0 and not cases:  # as with --fixtures or --version
        return (Case(suite=suite.name, name="all tests", outcome=Outcome.skipped, reason=NOT_CALLED),)
    is_explained = code == 0 or (code in FAILED and any(case.outcome.is_bad for case in cases))
    if is_explained or (code == NO_TESTS and may_be_empty):
        return cases
    if code == NO_TESTS:
        reason = "no test was selected" + ("" if choice.is_long else "; those that are marked long need --long")
    return (*cases, Case(suite=suite.name, name="pytest", outcome=Outcome.error, reason=reason, text=reason))


def run_figures(work: Workspace, file: str, *, rounds: int, notes: Path, options: Sequence[str] = ()) -> bool:
    """Run the benchmark in a file below tests/, each figure ``rounds`` times, and return whether it succeeded.

    Its figures are added to the file ``notes``. ``options`` are further ones for pytest.
    """
    notes.parent.mkdir(parents=True, exist_ok=True)
    env = {**environment_of(work, Choice()), FIGURES_VARIABLE: str(notes)}
    argv = [sys.executable, "-m", "pytest", f"tests/{file}", "-q", "--capture=no", f"--rounds={rounds}", *options]
    return follow(argv, cwd=work.root, env=env, timeout=SUITE_TIMEOUT) == 0


Step = Callable[[], dict[str, str]]


def run_suites(
    names: Sequence[str],
    *,
    steps: Mapping[str, Step] | None = None,
    choice: Choice | None = None,
    args: Mapping[str, str] | None = None,
) -> list[SuiteResult]:
    """Run the suites and steps that ``names`` has, all even when one fails; BuildError has the summary of failures.

    ``steps`` are suites without pytest, such as lint: each returns what its parts complain about. ``args`` are pytest's
    further arguments by suite.
    """
    work, choice, given = Workspace(), choice or Choice(), args or {}
    # The first shard has the steps.
    wanted = [name for name in names if name in SUITES or not choice.shard or choice.shard.number == 1]
    together = min(choice.at_once, max(1, len(set(wanted) & set(SUITES))))
    choice = replace(choice, at_once=together)
    begin, results = time.monotonic(), {}
    if choice.junit:
        for name in wanted:
            report_file(choice.junit, name).unlink(missing_ok=True)
    for result in results_of(work, wanted, steps or {}, choice, given):
        results[result.suite] = result
        # pytest's own report counts a test as passed if it was only set up.
        if choice.junit and (result.is_dry or not report_file(choice.junit, result.suite).exists()):
            write_junit(choice.junit, result)
    ordered = [results[name] for name in wanted]
    conclude(ordered, choice, seconds=time.monotonic() - begin)
    return ordered


def results_of(
    work: Workspace,
    names: Sequence[str],
    steps: Mapping[str, Step],
    choice: Choice,
    args: Mapping[str, str],
) -> Iterator[SuiteResult]:
    """Run the steps one after the other, then the suites, and yield each result as soon as it is there."""
    for name in [name for name in names if name in steps]:
        begin = time.monotonic()
        errors = steps[name]()
        result = step_result(name, time.monotonic() - begin, errors)
        yield replace(result, cases=result.cases + left_out(name, "some checks"))

    def run(name: str, log: Path | None = None) -> SuiteResult:
        return run_suite(work, SUITES[name], choice=choice, args=args.get(name, ""), log=log)

    suites = [name for name in names if name not in steps]
    if choice.at_once == 1:
        yield from map(run, suites)
        return
    folder = results_folder(work)
    folder.mkdir(parents=True, exist_ok=True)
    yield from run_together(
        [
            Run(
                suite=name,
                start=partial(run, name, folder / f"{name}.log"),
                log=folder / f"{name}.log",
                record=record_file(work, name),
                emulating=SUITES[name].emulating,
            )
            for name in sorted(suites, key=lambda name: [*LONGEST, name].index(name))
        ],
        at_once=choice.at_once,
    )
