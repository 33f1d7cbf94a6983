"""The module bench of 7ecead3."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path

from consul_docker_host.build.last import state_file
from consul_docker_host.core.programs import Fpm
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers.bench import bench_build, figures
from consul_docker_host.maintainers.bench.bench_build import COPIED, copy_project

__all__ = ["COPIED", "copy_project"]

OWN_WORK = import_module("consul_docker_host.prove.bench_build").OWN_WORK


@dataclass(frozen=True, slots=True, kw_only=True)
class Ratio:
    """The ratio of two times, and its goal."""

    what: str
    value: float
    goal: float

    def row(self) -> tuple[str, str, str, str]:
        """Return the cells of its line."""
        verdict = "met" if self.value <= self.goal else "missed"
        return f"{self.value:.2f}", f"<= {self.goal:.2f}", verdict, self.what


def build(work: Workspace, *, rounds: int) -> None:
    """Time builds and bare fpm calls ``rounds`` times in turn, and print their medians and ratios."""
    figures.report(None, *bench_build.build(work, rounds=rounds))


def jobs(copy: Path, scratch: Path, fpm: Fpm) -> dict[str, Callable[[], float]]:
    """Return the timed jobs by name; a call runs one and returns its seconds."""

    def python(*arguments: str, forget: bool = False) -> float:
        if forget:
            state_file(Workspace(root=copy)).unlink(missing_ok=True)
        begin = time.perf_counter()
        run([sys.executable, *arguments], cwd=copy)
        return time.perf_counter() - begin

    backend = ("-m", "invoke", "build", "--backend")
    return {
        'python -c "import invoke"': lambda: python("-c", "import invoke"),
        "inv --list": lambda: python("-m", "invoke", "--list"),
        "inv build --backend nfpm": lambda: python(*backend, "nfpm", forget=True),
        "inv build --backend nfpm, nothing changed": lambda: python(*backend, "nfpm"),
        "own work with nfpm, after the imports": lambda: float(
            run([sys.executable, "-c", OWN_WORK], cwd=copy).stdout.split()[-1]
        ),
        **bench_build.jobs(copy, scratch, fpm),
        "inv build --backend fpm": lambda: python(*backend, "fpm", forget=True),
    }


def measure(timed: Mapping[str, Callable[[], float]], rounds: int) -> dict[str, float]:
    """Run every job once to warm up and then ``rounds`` times in turn; return each one's median in seconds."""
    # The bare calls pack the tree of a build, so builds come first.
    for what in sorted(timed, key=lambda what: what.startswith("bare")):
        timed[what]()
    return bench_build.measure(timed, rounds, is_warm=True)


def ratios(medians: Mapping[str, float]) -> tuple[Ratio, ...]:
    """Return the comparisons that the project has goals for."""
    start, listing, nfpm, unchanged, own, deb, rpm, fpm = medians.values()
    return (
        Ratio(what="inv --list / import invoke", value=listing / start, goal=1.5),
        Ratio(what="nothing changed / inv --list", value=unchanged / listing, goal=1.2),
        Ratio(what="own work with nfpm / one bare fpm call", value=own / deb, goal=0.5),
        Ratio(what="inv build --backend nfpm / one bare fpm call", value=nfpm / deb, goal=2.0),
        Ratio(
            what="inv build --backend fpm beyond the start / two bare fpm calls",
            value=(fpm - listing) / (deb + rpm),
            goal=1.3,
        ),
    )
