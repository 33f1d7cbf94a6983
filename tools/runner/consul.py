"""Test one release of Consul: the drills of `cdh test`, and the tests of the details that Consul does not document."""

import re
import shlex
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from consul_docker_host.consul_release import index
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say, stage
from consul_docker_host.core.run import follow
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, consul_binary, is_buildable
from consul_docker_host.testbed.tools import remedies
from tools.runner import suites
from tools.runner.choices import Choice
from tools.runner.results import NEEDS_CONSUL, Case, Outcome, SuiteResult, step_result
from tools.runner.summary import conclude
from tools.runner.together import Run, run_together

PAGE = "docs/dev/consul-internals.md"
CDH = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
CHOICE = Choice(is_strict=True, at_once=2)


def named_tests(work: Workspace) -> dict[str, list[str]]:
    """Return the tests and files of tests that the page names, by their suite."""
    suite_of = {folder: suite.name for suite in suites.SUITES.values() for folder in suite.folders}
    found: dict[str, list[str]] = {}
    for name in dict.fromkeys(re.findall(r"`(tests/[^`]+)`", (work.root / PAGE).read_text())):
        if (folder := name.split("/")[1]) not in suite_of:
            raise BuildError(f"{PAGE}: {name} belongs to no suite", hint="name a test, or a file of tests")
        found.setdefault(suite_of[folder], []).append(name)
    if not found:
        raise BuildError(f"{PAGE}: names no test")
    return found


def get_release(given: str) -> str:
    """Return the release that --consul stands for, once it is in the cache; no other one is used in its place."""
    if not re.fullmatch(r"latest|\d+\.\d+(\.\d+(-\w+)?)?", given, re.ASCII):
        hint = "use a release, a series or the newest: --consul 2.0.4, --consul 2.0 or --consul latest"
        raise BuildError(f"--consul {given}: is not a version of Consul", hint=hint)
    try:
        release = index.latest_release() if given == "latest" else index.release_of(given)
        if not is_buildable(release):  # that one may be built from source, which happens with the other tools
            with stage(f"getting Consul {release}"):
                consul_binary(release)
    except BuildError as error:
        hint = (
            f"no test has run. Give --consul a version that {index.mirror() or index.RELEASES} has, "
            f"or set {index.MIRROR_VARIABLE} to a mirror that this machine can reach"
        )
        raise BuildError(f"--consul {given}: {error.message}", hint=hint) from error
    return release


def run_again_with(work: Workspace, release: str) -> None:
    """Run the task in a new process, because the modules of the tests read the version when they are imported."""
    argv = [sys.executable, str(work.root / "tasks.py"), "test.consul", f"--consul={release}"]
    if follow(argv, cwd=work.root, env={VARIABLE: release}, timeout=suites.SUITE_TIMEOUT):
        raise BuildError(f"test.consul failed with Consul {release}")


def run_tests(work: Workspace, tests: Mapping[str, Sequence[str]]) -> None:
    """Run the drills beside the tests of each suite, and print the summary; raise BuildError unless all have passed."""
    begin = time.monotonic()
    runs = [
        Run(suite, partial(_run_named, work, suite, names), suites.SUITES[suite].emulating)
        for suite, names in sorted(tests.items())
    ]
    results = list(run_together(work, [Run("drills", partial(_run_drills, work)), *runs], at_once=CHOICE.at_once))
    try:
        conclude(results, CHOICE, seconds=time.monotonic() - begin)
    except BuildError as error:
        last = f"failed with Consul {VERSION}; set {VARIABLE}={VERSION} for the commands above"
        raise BuildError(error.message, hint=f"{error.hint}\n  {last}") from error
    say(f"passed with Consul {VERSION}")


def _run_drills(work: Workspace, log: Path) -> SuiteResult:
    """Run `cdh test` in an empty project, which has the default settings and leaves the checkout's dist/ alone."""
    begin, words = time.monotonic(), ["test", "--drills", "--strict"]
    name = shlex.join(["cdh", *words])
    env = {**work.bytecode, VARIABLE: VERSION, "PYTHONPATH": f"{work.packaging}:{work.root}"}
    suites.print_or_log(log, f"== drills: {name}")
    with tempfile.TemporaryDirectory(prefix="drills-") as project:
        code = follow([*CDH, *words], cwd=Path(project), env=env, timeout=suites.SUITE_TIMEOUT, log=log)
    error = f"exited with {code}: see {work.shown(log)}" if code else ""
    if f"tested with Consul {VERSION}" not in log.read_text(errors="replace").splitlines():
        error = error or f"did not run Consul {VERSION}: see {work.shown(log)}"
    return step_result("drills", time.monotonic() - begin, {name: error})


def _run_named(work: Workspace, suite: str, names: Sequence[str], log: Path) -> SuiteResult:
    """Run these tests of a suite. One that does not run has failed, unless it needs a newer Consul."""
    result = suites.run_suite(work, suites.SUITES[suite], choice=CHOICE, args=shlex.join(names), log=log)
    cases = [
        replace(case, outcome=Outcome.failed, reason=f"was skipped: {case.reason}")
        if case.outcome is Outcome.skipped and not case.reason.startswith(NEEDS_CONSUL)
        else case
        for case in result.cases
    ]
    cases += [
        Case(suite=suite, name=name, outcome=Outcome.failed, reason=f"was not run; {PAGE} must name no long test")
        for name in names
        if not any(re.match(rf"{re.escape(name)}(?!\w)", case.name) for case in result.cases)
    ]
    # Skips have become failures, which would hide the remedies for what the machine lacks.
    for line in remedies({need for case in result.cases for need in case.needs}):
        suites.print_or_log(log, f"skipped tests need {line}")
    return replace(result, cases=tuple(cases))
