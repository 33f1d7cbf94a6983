"""Benchmark commands: time them in turn, round by round, and compare their medians as ratios of one run."""

import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core import pip
from consul_docker_host.core.environment import BUILD, Environment
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.programs import Fpm, find_fpm
from consul_docker_host.core.report import stage
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import PROJECT, Workspace
from tools.docs.figures import Bar, Figure, Measured

COPIED = (
    "files",
    "host_program",
    "packaging",
    "pyinfra_deploy",
    "tools",
    "locks",
    "pyproject.toml",
    "tasks.py",
    "CHANGELOG.md",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Ratio:
    """The ratio of two times, and its goal."""

    label: str
    value: float
    goal: float

    def row(self) -> tuple[str, str, str, str]:
        """Return the cells of the ratio's line."""
        figure = self.figure()
        return figure.value, figure.goal, figure.verdict, self.label

    def figure(self) -> Figure:
        """Return the ratio as a result of a benchmark."""
        return Figure(subject=self.label, value=f"{self.value:.2f}", goal=f"<= {self.goal:.2f}")


def build(work: Workspace, *, rounds: int) -> tuple[Measured, ...]:
    """Time whole builds and bare fpm calls ``rounds`` times in turn, and return their medians and ratios."""
    fpm = find_fpm()
    if not fpm:
        raise BuildError("fpm is not installed, but the benchmark compares with it", hint="./inv setup.fpm installs it")
    with tempfile.TemporaryDirectory(prefix="bench-") as name:
        copy = Path(name, "copy")
        copy_project(work.root, copy)
        with stage("installing the wheel"):
            cdh = install_wheel(work.root, Path(name, "installed"))
        timed = jobs(copy, Path(name), fpm) | installed_jobs(cdh, Path(name, "project"))
        with stage("building the tree that fpm packs"):
            run([sys.executable, "-m", "invoke", "build", "--backend", "nfpm"], cwd=copy)
        medians = measure(timed, rounds)
    deb, rpm, *builds = medians.values()
    seconds = {"cdh build, nfpm": builds[0], "cdh build, fpm": builds[1], "two bare fpm calls": deb + rpm}
    return *bars("Seconds for a deb and an rpm", seconds), *(ratio.figure() for ratio in ratios(medians))


def bars(chart: str, seconds: Mapping[str, float]) -> tuple[Bar, ...]:
    """Return a chart of times, of which the last is the peer's."""
    *own, _ = seconds
    return tuple(
        Bar(chart=chart, name=name, value=round(each, 3), is_own=name in own) for name, each in seconds.items()
    )


def copy_project(root: Path, copy: Path) -> None:
    """Copy the inputs of a build, so that the user's build/ and dist/ are unchanged."""
    copy.mkdir()
    for name in COPIED:
        if (root / name).is_dir():
            shutil.copytree(root / name, copy / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy2(root / name, copy / name)


def install_wheel(root: Path, path: Path) -> Path:
    """Install the builder's wheel with the locked packages into a new environment, and return its cdh."""
    checkout = Environment(root=root)
    pip.create(path)
    pip.install(path, checkout.lock(BUILD))
    run([sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={path}"], cwd=root)
    (wheel,) = path.glob("*.whl")
    run([str(path / "bin/pip"), "install", "--no-deps", wheel.name], cwd=path)
    return path / "bin/cdh"


def installed_jobs(cdh: Path, project: Path) -> dict[str, Callable[[], float]]:
    """Return the jobs that time the whole process of an installed builder, each in a new project."""

    def timed(backend: str) -> float:
        shutil.rmtree(project, ignore_errors=True)
        project.mkdir()
        run([str(cdh), "init"], cwd=project)
        begin = time.perf_counter()
        run([str(cdh), "build", "--backend", backend], cwd=project)
        return time.perf_counter() - begin

    return {"cdh build --backend nfpm": lambda: timed("nfpm"), "cdh build --backend fpm": lambda: timed("fpm")}


def jobs(copy: Path, scratch: Path, fpm: Fpm) -> dict[str, Callable[[], float]]:
    """Return the jobs in which fpm alone packs the tree of a build; a call runs one and returns its seconds."""

    def bare(package_format: str) -> float:
        argv = [str(fpm.program), "-f", "-s", "dir", "-t", package_format, "-n", PROJECT, "-v", "1", "-a", "all"]
        argv += ["-C", str(copy / "build" / PROJECT / "tree"), "-p", str(scratch / f"bare.{package_format}"), "."]
        begin = time.perf_counter()
        run(argv, cwd=copy, env={**fpm.environment, "TMPDIR": str(scratch)})
        return time.perf_counter() - begin

    return {"bare fpm, deb": lambda: bare("deb"), "bare fpm, rpm": lambda: bare("rpm")}


def measure(timed: Mapping[str, Callable[[], float]], rounds: int, *, is_warm: bool = False) -> dict[str, float]:
    """Run the jobs ``rounds`` times in turn, after a round to warm up, and return each job's median in seconds."""
    seconds: dict[str, list[float]] = {label: [] for label in timed}
    for number in range(int(is_warm), rounds + 1):
        with stage(f"round {number} of {rounds}" if number else "warming up"):
            for label, job in timed.items():
                seconds[label].append(job())
    return {label: statistics.median(values[-rounds:]) for label, values in seconds.items()}


def ratios(medians: Mapping[str, float]) -> tuple[Ratio, ...]:
    """Return the ratio of each build to the two bare calls, which come first."""
    deb, rpm, *_ = medians.values()
    return tuple(
        Ratio(label=f"`{label}` / two bare fpm calls", value=seconds / (deb + rpm), goal=1.0)
        for label, seconds in list(medians.items())[2:]
    )
