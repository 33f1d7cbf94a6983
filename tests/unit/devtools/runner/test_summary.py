"""The last lines of a run name what did not run and how to get it, and each failure with its command."""

import shlex

import pytest

from consul_docker_host.core.errors import BuildError
from devtools.runner.choices import Choice
from devtools.runner.results import Outcome, Story, SuiteResult
from devtools.runner.summary import conclude, failure_lines, repeat_command


def run_with(*reasons):
    """Return a run with one test for each reason of a skip; without a reason it has passed."""
    stories = [
        Story(suite="unit", name=f"t{number}", outcome=Outcome.skipped if reason else Outcome.passed, reason=reason)
        for number, reason in enumerate(reasons)
    ]
    return [SuiteResult(suite="unit", stories=tuple(stories), seconds=1)]


def test_what_did_not_run_comes_last_with_its_remedy(capsys):
    conclude(run_with("", "needs fpm", "needs fpm", "needs zsh, lintian", "needs engine: none"), Choice(), seconds=1)
    assert capsys.readouterr().out.splitlines()[1:] == [
        "1 passed, 0 failed, 4 skipped",
        "== did not run:",
        "  unit: 2 tests (needs fpm)",
        "  unit: t3 (needs zsh, lintian)",
        "  unit: t4 (needs engine: none)",
        "== how to get it:",
        "  fpm: ./inv setup.fpm; without RubyGems, set FPM_GEMS to a directory with the gems of locks/fpm.sha256",
        "  engine: start Docker, set DOCKER_HOST, or run the same command with sudo",
        "  system packages: sudo apt-get install -y --no-install-recommends lintian zsh",
    ]


def test_a_strict_run_fails_for_a_missing_tool_but_not_for_a_test_that_does_not_apply():
    conclude(run_with("", "guard.enabled = false"), Choice(is_strict=True), seconds=1)
    with pytest.raises(BuildError, match="--strict"):
        conclude(run_with("", "needs root"), Choice(is_strict=True), seconds=1)


def test_a_strict_run_lists_what_needs_a_newer_consul_and_passes(capsys):
    conclude(run_with("", "needs Consul 1.15"), Choice(is_strict=True), seconds=1)
    assert capsys.readouterr().out.splitlines()[2:] == ["== did not run:", "  unit: t1 (needs Consul 1.15)"]


def test_a_run_in_which_nothing_could_run_fails():
    with pytest.raises(BuildError, match="no test could run"):
        conclude(run_with("needs root"), Choice(), seconds=1)


@pytest.mark.parametrize(
    ("story", "command"),
    [
        (Story(suite="lint", name="mypy"), "./inv lint"),
        (Story(suite="verify", name="verify"), "./inv verify"),
        (Story(suite="unit", name="pytest"), "./inv test.unit"),
        (
            Story(suite="install", name="tests/install/test_x.py::test_y[debian-13]"),
            "./inv test.install --args='tests/install/test_x.py::test_y[debian-13]'",
        ),
        (
            Story(suite="unit", name="tests/unit/test_x.py::test_y"),
            "./inv test.unit --args='tests/unit/test_x.py::test_y'",
        ),
        (
            Story(
                suite="install",
                name="tests/install/test_x.py::test_y[debian-13]",
                group="debian-13 tests/install/test_x.py",
                is_alone=False,
            ),
            "./inv test.install --args='tests/install/test_x.py -k debian-13'",
        ),
        (
            Story(suite="vm", name="tests/vm/test_x.py::test_y", group="tests/vm/test_x.py", is_alone=False),
            "./inv test.vm --args='tests/vm/test_x.py'",
        ),
    ],
)
def test_one_command_repeats_a_failure(story: Story, command: str) -> None:
    assert repeat_command(story) == command


@pytest.mark.parametrize("parameter", ["a b", "it's", 'say "x"', "back\\slash", "$HOME `id`", "a;b|c", "'", '"', "#x"])
def test_the_command_names_the_very_story_whatever_its_parameters_hold(parameter: str) -> None:
    name = f"tests/unit/test_x.py::test_y[{parameter}]"
    words = shlex.split(repeat_command(Story(suite="unit", name=name), is_long=True))
    assert words[:3] == ["./inv", "test.unit", "--long"]
    assert shlex.split(words[3].removeprefix("--args=")) == [name]


def test_a_summary_of_many_failures_ends() -> None:
    stories = tuple(Story(suite="unit", name=f"tests/unit/t.py::{n}", outcome=Outcome.failed) for n in range(40))
    lines = failure_lines([SuiteResult(suite="unit", stories=stories, seconds=1)])
    assert len(lines) == 61
    assert lines[-1] == "and 10 more"
