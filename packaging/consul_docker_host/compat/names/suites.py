"""The module suites of 7ecead3."""

from __future__ import annotations

import functools
import shutil
import time
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers import lint as _lint
from consul_docker_host.maintainers.lint import LINTED, shell_scripts
from consul_docker_host.maintainers.runner import suites as _today
from consul_docker_host.maintainers.runner.choices import Choice
from consul_docker_host.maintainers.runner.suites import ALL, BUILDING, SUITE_TIMEOUT, SUITES, Suite, prepare
from consul_docker_host.maintainers.runner.times import results_folder

__all__ = [
    "ALL",
    "BUILDING",
    "LINTED",
    "SUITES",
    "SUITE_TIMEOUT",
    "Suite",
    "prepare",
    "shell_scripts",
]

_later = import_module("consul_docker_host.prove.suites")
JUDGING, LONG_TIMEOUT, story_options = _later.VALIDATING, _later.LONG_TIMEOUT, _later.story_options


def ensure_consul(work: Workspace) -> None:
    """Link a Consul where the validators look for it, unless the machine has its own."""
    del work
    _later.ensure_consul()


def _copy_artefacts(work: Workspace) -> None:
    """Put the artefacts of dist/, which 7ecead3 tested, where the tests look for them today."""
    tested = _today.tested(work).dist
    if work.dist.is_dir() and work.dist != tested:
        shutil.rmtree(tested, ignore_errors=True)
        shutil.copytree(work.dist, tested, ignore=shutil.ignore_patterns("images", "repository"))


def run_suite(work: Workspace, suite: Suite, *, long: bool, args: str) -> bool:
    """Run one suite and return whether all its tests could run and passed."""
    if suite.takes_packages:
        _copy_artefacts(work)
    result = _today.run_suite(work, suite, choice=Choice(is_long=long), args=args)
    return not (result.failures or result.not_run)


def run_figures(work: Workspace, file: str, *, rounds: int) -> bool:
    """Run the benchmark in a file below tests/, and return whether it succeeded."""
    _copy_artefacts(work)
    return _today.run_figures(work, file, rounds=rounds, notes=results_folder(work) / "figures.jsonl")


def run_suites(
    names: Sequence[str], *, first: Mapping[str, Callable[[], bool]] | None = None, long: bool = False, args: str = ""
) -> None:
    """Run the steps of ``first``, then the suites, all even when one fails; BuildError names those that did."""
    work = Workspace()
    steps: dict[str, Callable[[], bool]] = dict(first or {})
    for name in names:
        steps[name] = functools.partial(run_suite, work, SUITES[name], long=long, args=args)
    failed: list[str] = []
    times: list[str] = []
    for name, step in steps.items():
        begin = time.monotonic()
        if not step():
            failed.append(name)
        times.append(f"{name} {time.monotonic() - begin:.0f} s")
    say(f"== {', '.join(times)}")
    if failed:
        raise BuildError(f"failed: {', '.join(failed)}", hint=f"one alone: ./inv {_task(failed[0])}")


def _task(name: str) -> str:
    return f"test.{name}" if name in SUITES else name


def lint(work: Workspace) -> bool:
    """Run the linters that this machine has, and return whether none complains."""
    return not any(_lint.lint(work, without=_today.lacking("lint")).values())
