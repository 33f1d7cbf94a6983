"""Run the test suites and linters for the tasks: their pytest directories, options and time limits."""

import os
import shlex
import sys
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.report import say
from consul_docker_host.core.run import follow
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.testbed import tools
from consul_docker_host.testbed.distributions import select
from tools.runner.choices import Choice
from tools.runner.results import (
    FIGURES_VARIABLE,
    NOT_CALLED,
    Case,
    Outcome,
    SuiteResult,
    first_line,
    needs_reason,
    read_record,
    record_file,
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
    if choice.shard:
        argv.append(f"--shard={choice.shard}")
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


def run_suite(work: Workspace, suite: Suite, *, choice: Choice, args: str, log: Path | None = None) -> SuiteResult:
    """Run one suite and return its tests; with ``log`` all output goes to that file."""
    if skipped := left_out(suite.name, "all tests"):
        return SuiteResult(suite=suite.name, cases=skipped, seconds=0.0)
    begin = time.monotonic()
    argv = pytest_command(suite, choice=choice, args=args, root=work.root)
    print_or_log(log, f"== {suite.name}: {' '.join(f'tests/{folder}' for folder in suite.folders)}")
    if suite.processes(is_alone=is_alone(choice, shlex.split(args), work.root)) > suite.processes(is_alone=False):
        choice = replace(choice, at_once=2)  # for its timeouts, which follow the load
    cases = run_pytest(work, suite, argv, choice=choice, log=log)
    return SuiteResult(suite=suite.name, cases=cases, seconds=time.monotonic() - begin)


def print_or_log(log: Path | None, line: str) -> None:
    """Print a line, or add it to the output of a suite that runs beside others."""
    if log is None:
        say(line)
        return
    with log.open("a") as file:
        file.write(line + "\n")


def environment_of(work: Workspace, choice: Choice) -> dict[str, str]:
    """Return what pytest finds in its environment, beside the caller's."""
    at_once = {"CONSUL_DOCKER_HOST_TEST_AT_ONCE": str(choice.at_once)}
    return {**work.bytecode, **at_once, TESTED_VARIABLE: str(tested(work).dist)}


def tested(work: Workspace) -> Workspace:
    """Return the workspace with the artefacts under test, which are not in dist/: that may have a user's own."""
    return replace(work, out=work.build / "tested")


def run_pytest(
    work: Workspace, suite: Suite, argv: Sequence[str], *, choice: Choice, log: Path | None
) -> tuple[Case, ...]:
    """Run pytest and return the tests that it recorded; a run that ended in another way is one more test."""
    record = record_file(work, suite.name)
    record.parent.mkdir(parents=True, exist_ok=True)
    record.unlink(missing_ok=True)
    command, env = [*argv, f"--report-log={record}"], environment_of(work, choice)
    # The slow tests write disk images.
    if suite.independent and choice.is_default:
        env |= in_memory()
    try:
        code = follow(
            command, cwd=work.root, env=env, timeout=KEPT_TIMEOUT if choice.is_kept else SUITE_TIMEOUT, log=log
        )
        reason = f"pytest exited with {code}: see its messages above"
    except BuildError as error:
        code, reason = -1, first_line(error.message)
    cases = read_record(record, suite.name)
    if code == 0 and not cases:  # as with --fixtures or --version
        return (Case(suite=suite.name, name="all tests", outcome=Outcome.skipped, reason=NOT_CALLED),)
    is_explained = code == 0 or (code in FAILED and any(case.outcome.is_bad for case in cases))
    if is_explained or (code == NO_TESTS and choice.shard):
        return cases
    if code == NO_TESTS:
        reason = "no test was selected" + ("" if choice.is_long else "; those that are marked long need --long")
    return (*cases, Case(suite=suite.name, name="pytest", outcome=Outcome.error, reason=reason))


def run_figures(work: Workspace, file: str, *, rounds: int, notes: Path, options: Sequence[str] = ()) -> bool:
    """Run the benchmark in a file below tests/, each figure ``rounds`` times, and return whether it succeeded.

    Its figures are added to the file ``notes``. ``options`` are further ones for pytest.
    """
    notes.parent.mkdir(parents=True, exist_ok=True)
    env = {**environment_of(work, Choice()), FIGURES_VARIABLE: str(notes)}
    argv = [sys.executable, "-m", "pytest", f"tests/{file}", "-q", "--capture=no", f"--rounds={rounds}", *options]
    return follow(argv, cwd=work.root, env=env, timeout=SUITE_TIMEOUT) == 0


Step = Callable[[], dict[str, str]]


def run_suites(names: Sequence[str], *, steps: Mapping[str, Step], choice: Choice, args: Mapping[str, str]) -> None:
    """Run the steps and then the suites of ``names``, all even when one fails; BuildError has the summary of failures.

    ``steps`` are suites without pytest, such as lint: each returns what its parts complain about. ``args`` are pytest's
    further arguments by suite.
    """
    work, begin = Workspace(), time.monotonic()
    suites = [name for name in names if name in SUITES]
    choice = replace(choice, at_once=min(choice.at_once, len(suites) or 1))
    has_steps = not choice.shard or choice.shard.startswith("1/")
    results = [run_step(name, steps[name]) for name in names if name in steps and has_steps]

    def run(name: str, log: Path | None = None) -> SuiteResult:
        return run_suite(work, SUITES[name], choice=choice, args=args.get(name, ""), log=log)

    if choice.at_once == 1:
        results += map(run, suites)
    else:
        suites.sort(key=lambda name: [*LONGEST, name].index(name))
        runs = [Run(name, partial(run, name), SUITES[name].emulating) for name in suites]
        results += run_together(work, runs, at_once=choice.at_once)
    conclude(sorted(results, key=lambda each: names.index(each.suite)), choice, seconds=time.monotonic() - begin)


def run_step(name: str, step: Step) -> SuiteResult:
    """Run a suite without pytest."""
    begin = time.monotonic()
    errors = step()
    result = step_result(name, time.monotonic() - begin, errors)
    return replace(result, cases=result.cases + left_out(name, "some checks"))
