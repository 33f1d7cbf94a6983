"""The last lines of a test run: times, what did not run and how to get it, each failure and how to repeat it."""

import shlex
from collections import Counter
from collections.abc import Iterable, Sequence

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.tools import is_present, remedies
from tools.runner.choices import Choice
from tools.runner.results import Case, Outcome, SuiteResult

LISTED = 30  # failures
NOTHING_RAN = "failed: an option of pytest kept the tests from running"


def conclude(results: Sequence[SuiteResult], choice: Choice, *, seconds: float) -> None:
    """Print the summary; BuildError if a test failed, if none ran, or if one could not in a strict run."""
    for case in (case for result in results for case in result.flaky):
        say(f"flaky: {case.name} failed, and passed when it was retried")
    if choice.junit:
        say(f"== reports: {choice.junit}")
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
        lines = failure_lines(results, is_long=choice.is_long, settings=choice.settings)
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


def repeat_command(case: Case, *, is_long: bool = False) -> str:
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
        words = [file, *(["-k", case.group.split()[0]] if is_of_distribution(case) else [])]
    inner = " ".join(inner_word(word) for word in words)
    return f"./inv test.{case.suite}{long} --args={quoted(inner)}"


def is_of_distribution(case: Case) -> bool:
    """Return whether a test's group is a distribution, or a file on one."""
    return bool(case.group) and not case.group.startswith("tests/")


def inner_word(word: str) -> str:
    """Return a word of --args, quoted only where the split of --args would change it."""
    try:
        return word if shlex.split(word) == [word] else shlex.quote(word)
    except ValueError:  # a quotation that does not end
        return shlex.quote(word)


def quoted(text: str) -> str:
    """Return a text in single quotes for a shell, also where it needs none: it looks the same in every summary."""
    return shlex.quote(text) if shlex.quote(text) != text else f"'{text}'"


def failure_lines(results: Iterable[SuiteResult], *, is_long: bool = False, settings: str = "") -> list[str]:
    """Return the summary of failures: each with its reason and the one command that repeats it."""
    failures = [case for result in results for case in result.failures]
    lines = []
    for case in failures[:LISTED]:
        lines += [f"{case.suite}: {case.name}", f"    {case.reason}" if case.reason else ""]
        again = f"./inv test {settings} --suite {case.suite}" if settings else repeat_command(case, is_long=is_long)
        lines += [f"    {again}"]
    if len(failures) > LISTED:
        lines.append(f"and {len(failures) - LISTED} more")
    return [line for line in lines if line]
