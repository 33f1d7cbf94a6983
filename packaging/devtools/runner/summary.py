"""The last lines of a test run: times, what did not run and how to get it, each failure and how to repeat it."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterable, Sequence

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.testbed.tools import remedies
from devtools.runner.choices import Choice
from devtools.runner.results import Outcome, Story, SuiteResult

LISTED = 30  # failures


def conclude(results: Sequence[SuiteResult], choice: Choice, *, seconds: float) -> None:
    """Print the summary; BuildError if a test failed, if none could run, or if one could not in a strict run."""
    for story in (story for result in results for story in result.flaky):
        say(f"flaky: {story.name} failed, and passed when it was retried")
    if choice.junit:
        say(f"== reports: {choice.junit}")
    took = ", ".join(f"{result.suite} {result.seconds:.0f} s" for result in results)
    say(f"== {took or 'nothing to run'}" + (f"; together {seconds:.0f} s" if len(results) > 1 else ""))
    stories = [story for result in results for story in result.stories]
    count = Counter(story.outcome for story in stories)
    bad = count[Outcome.failed] + count[Outcome.error]
    say(f"{count[Outcome.passed]} passed, {bad} failed, {count[Outcome.skipped]} skipped")
    for line in skipped_lines(stories):
        say(line)
    if bad:
        counts = ", ".join(f"{result.suite} ({len(result.failures)})" for result in results if result.failures)
        lines = failure_lines(results, is_long=choice.is_long, settings=choice.settings)
        raise BuildError(f"failed: {counts}", hint="\n  ".join(lines))
    if any(story.needs for story in stories):
        if choice.is_strict:
            raise BuildError("failed: --strict requires the tests that did not run")
        if not count[Outcome.passed]:
            raise BuildError("failed: no test could run")


def skipped_lines(stories: Iterable[Story]) -> list[str]:
    """Return what was skipped, by suite and reason, and how to get what it needs."""
    skipped = [story for story in stories if story.outcome is Outcome.skipped]
    names: dict[tuple[str, str], list[str]] = {}
    for story in skipped:
        names.setdefault((story.suite, story.reason), []).append(story.name)
    lines = ["== did not run:"] if skipped else []
    for (suite, reason), same in names.items():
        lines.append(f"  {suite}: {same[0] if len(same) == 1 else f'{len(same)} tests'} ({reason})")
    if needs := {need for story in skipped for need in story.needs}:
        lines += ["== how to get it:", *(f"  {line}" for line in remedies(needs))]
    return lines


def repeat_command(story: Story, *, is_long: bool = False) -> str:
    """Return the command that runs a failed story again, with those before it in its file where it needs them."""
    long = " --long" if is_long else ""
    if story.suite in {"lint", "verify"}:
        return f"./inv {story.suite}"
    file, _, test = story.name.partition("::")
    if not file.startswith("tests/"):
        return f"./inv test.{story.suite}{long}"
    words = [story.name]
    if test and not story.is_alone:
        words = [file, *(["-k", story.group.split()[0]] if is_of_distribution(story) else [])]
    inner = " ".join(inner_word(word) for word in words)
    return f"./inv test.{story.suite}{long} --args={quoted(inner)}"


def is_of_distribution(story: Story) -> bool:
    """Return whether a story's group is a distribution, or a file on one."""
    return bool(story.group) and not story.group.startswith("tests/")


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
    failures = [story for result in results for story in result.failures]
    lines = []
    for story in failures[:LISTED]:
        lines += [f"{story.suite}: {story.name}", f"    {story.reason}" if story.reason else ""]
        again = f"./inv test {settings} --suite {story.suite}" if settings else repeat_command(story, is_long=is_long)
        lines += [f"    {again}"]
    if len(failures) > LISTED:
        lines.append(f"and {len(failures) - LISTED} more")
    return [line for line in lines if line]
