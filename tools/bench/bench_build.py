"""Time `cdh build` and bare fpm in turn, round by round, and compare their medians."""

import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

from consul_docker_host.core.environment import BUILD, Environment, create_venv, install_lock
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.programs import Fpm, find_fpm
from consul_docker_host.core.report import stage
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import PROJECT, Workspace
from tools.docs.figures import Bar, Figure, Measured

COPIED = (
    *("files", "host_program", "packaging", "pyinfra_deploy", "tools", "locks"),
    *("pyproject.toml", "tasks.py", "CHANGELOG.md"),
)
BACKENDS = ("nfpm", "fpm")
CHART = "Seconds for a deb and an rpm"
PEER = "two bare fpm calls"


def measure_build(work: Workspace, *, rounds: int) -> list[Measured]:
    """Return the median times of a whole build with each backend and of bare fpm, and their ratios."""
    fpm = find_fpm()
    if not fpm:
        raise BuildError("fpm is not installed, but the benchmark compares with it", hint="./inv setup.fpm installs it")
    with tempfile.TemporaryDirectory(prefix="bench-") as name:
        copy = Path(name, "copy")
        copy_project(work.root, copy)
        with stage("installing the wheel"):
            cdh = install_wheel(work.root, Path(name, "installed"))
        with stage("building the tree that fpm packs"):
            run([sys.executable, "-m", "invoke", "build", "--backend", "nfpm"], cwd=copy)
        times = []
        for number in range(rounds + 1):
            with stage(f"round {number} of {rounds}" if number else "warming up"):
                packing = [time_fpm(fpm, copy, package_format) for package_format in ("deb", "rpm")]
                times.append([*packing, *(time_build(cdh, Path(name, "project"), each) for each in BACKENDS)])
    deb, rpm, *medians = map(statistics.median, zip(*times[1:], strict=True))
    builds = dict(zip(BACKENDS, medians, strict=True))
    return [
        *(Bar(CHART, f"cdh build, {each}", round(seconds, 3)) for each, seconds in builds.items()),
        Bar(CHART, PEER, round(deb + rpm, 3)),
        *(
            Figure(f"`cdh build --backend {each}` / {PEER}", f"{seconds / (deb + rpm):.2f}", "<= 1.00")
            for each, seconds in builds.items()
        ),
    ]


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
    create_venv(path)
    install_lock(path, checkout.lock(BUILD))
    run([sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={path}"], cwd=root)
    (wheel,) = path.glob("*.whl")
    run([str(path / "bin/pip"), "install", "--no-deps", wheel.name], cwd=path)
    return path / "bin/cdh"


def time_build(cdh: Path, project: Path, backend: str) -> float:
    """Return the seconds of the whole process of an installed builder, in a new project."""
    shutil.rmtree(project, ignore_errors=True)
    project.mkdir()
    run([str(cdh), "init"], cwd=project)
    begin = time.perf_counter()
    run([str(cdh), "build", "--backend", backend], cwd=project)
    return time.perf_counter() - begin


def time_fpm(fpm: Fpm, copy: Path, package_format: str) -> float:
    """Return the seconds in which fpm alone packs the tree of a build."""
    argv = [str(fpm.program), "-f", "-s", "dir", "-t", package_format, "-n", PROJECT, "-v", "1", "-a", "all"]
    argv += ["-C", str(copy / "build" / PROJECT / "tree"), "-p", str(copy.parent / f"bare.{package_format}"), "."]
    begin = time.perf_counter()
    run(argv, cwd=copy, env={**fpm.environment, "TMPDIR": str(copy.parent)})
    return time.perf_counter() - begin
