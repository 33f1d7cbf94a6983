"""The names that prove.budget had in 0.1.0; without its tests/budget.toml, today's budget for a warm cache applies."""

from __future__ import annotations

import tomllib
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers.runner.budget import BUDGET, WARM

HINT = "see the first entry; each suite is in one entry"


@dataclass(frozen=True, slots=True, kw_only=True)
class Allowance:
    """How many seconds some suites may take together."""

    suites: tuple[str, ...]
    seconds: float


def budget_file(work: Workspace) -> Path:
    """Return the path of the checkout's own budget."""
    return work.root / "tests" / "budget.toml"


def read_budget(work: Workspace, expected: tuple[str, ...]) -> tuple[Allowance, ...]:
    """Return the budget, in which each suite is once."""
    path = budget_file(work)
    if not path.exists():
        return (Allowance(suites=expected, seconds=read_whole(work)),)
    try:
        entries = tomllib.loads(path.read_text(encoding="utf-8"))["budget"]
        budget = tuple(Allowance(suites=tuple(entry["suites"]), seconds=float(entry["seconds"])) for entry in entries)
    except (KeyError, OSError, TypeError, ValueError) as error:
        raise BuildError(f"{path}: {error!r}", hint=HINT) from error
    named = sorted(suite for allowance in budget for suite in allowance.suites)
    if named != sorted(expected):
        raise BuildError(f"{path}: has {', '.join(named)}; the suites are {', '.join(sorted(expected))}", hint=HINT)
    return budget


def read_whole(work: Workspace) -> float:
    """Return how many seconds all suites may take together, as `./inv test` runs them."""
    path = budget_file(work)
    try:
        return float(tomllib.loads(path.read_text(encoding="utf-8"))["whole"] if path.exists() else BUDGET[WARM])
    except (KeyError, OSError, TypeError, ValueError) as error:
        raise BuildError(f"{path}: whole: {error!r}", hint="whole has the seconds of all suites together") from error
