"""The last lines of a test run: times, what did not run and how to get it, each failure and how to repeat it."""

import re
import shlex
from collections import Counter
from collections.abc import Iterable, Sequence

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.tools import is_present, remedies
from tools.runner.choices import Choice
from tools.runner.results import Case, Outcome, SuiteResult
from tools.runner.shards import group_of

LISTED = 30  # failures
NOTHING_RAN = "failed: an option of pytest kept the tests from running"


def conclude(results: Sequence[SuiteResult], choice: Choice, *, seconds: float) -> None:
    """Print the summary; BuildError if a test failed, if none ran, or if one could not in a strict run."""
    took = ", ".join(f"{result.suite} {result.seconds:.0f} s" for result in results)
    say(f"== {took or 'nothing to run'}" + (f"; together {seconds:.0f} s" if len(results) > 1 else ""))
    if any(result.suite != "lint" for result in results):
        say(f"== tested with Consul {VERSION}" if is_present("consul") else f"== Consul {VERSION} is missing")
    cases = [case for result in results for case in result.cases]
    count = Counter(case.outcome for case in cases)
    bad = count[Outcome.failed] + count[Outcome.error]
    say(f"{count[Outcome.passed]} passed, {bad} failed, {count[Outcome.skipped]} skipped")
    for line in skipped_lines(cases):
        say(line)
    if bad:
        counts = ", ".join(f"{result.suite} ({len(result.failures)})" for result in results if result.failures)
        lines = failure_lines([case for case in cases if case.outcome.is_bad], is_long=choice.is_long)
        raise BuildError(f"failed: {counts}", hint="\n  ".join(lines))
    if choice.is_strict and any(case.needs for case in cases):
        raise BuildError("failed: --strict requires the tests that did not run")
    if any(result.is_dry for result in results):
        raise BuildError(NOTHING_RAN, hint="to run them, remove that option from --args or PYTEST_ADDOPTS")
    if cases and not count[Outcome.passed]:
        raise BuildError("failed: no test could run")


def skipped_lines(cases: Iterable[Case]) -> list[str]:
    """Return what was skipped, by suite and reason, and how to get what it needs."""
    skipped = [case for case in cases if case.outcome is Outcome.skipped]
    names: dict[tuple[str, str], list[str]] = {}
    for case in skipped:
        names.setdefault((case.suite, case.reason), []).append(case.name)
    lines = ["== did not run:"] if skipped else []
    for (suite, reason), same in names.items():
        lines.append(f"  {suite}: {same[0] if len(same) == 1 else f'{len(same)} tests'} ({reason})")
    if needs := {need for case in skipped for need in case.needs}:
        lines += ["== how to get it:", *(f"  {line}" for line in remedies(needs))]
    return lines


def repeat_command(case: Case, *, is_long: bool) -> str:
    """Return the command that runs a failed test again, with those before it in its file where it needs them."""
    long = " --long" if is_long else ""
    if case.suite in {"lint", "verify"}:
        return f"./inv {case.suite}"
    if case.suite == "drills":
        return "./inv test.own --drills --strict"
    file, _, test = case.name.partition("::")
    if not file.startswith("tests/"):
        return f"./inv test.{case.suite}{long}"
    words = [case.name]
    if test and not case.is_alone:
        distribution = group_of(case.name).rpartition(" ")[0]
        words = [file, "-k", distribution] if distribution else [file]
    # A name with brackets needs no quotes within --args, and is easier to read without them.
    inner = " ".join(shlex.quote(word) if re.search(r"""[\s'"\\]""", word) else word for word in words)
    return f"./inv test.{case.suite}{long} --args={shlex.quote(inner)}"


def failure_lines(failures: Sequence[Case], *, is_long: bool) -> list[str]:
    """Return the summary of failures: each with its reason and the one command that repeats it."""
    lines = []
    for case in failures[:LISTED]:
        details = filter(None, (case.reason, repeat_command(case, is_long=is_long)))
        lines += [f"{case.suite}: {case.name}", *(f"    {line}" for line in details)]
    if len(failures) > LISTED:
        lines.append(f"and {len(failures) - LISTED} more")
    return lines
