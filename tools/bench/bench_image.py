"""Benchmark an image from a fresh base and one from the cached base, compared with bare mmdebstrap in one run.

Both are raw disks. The compression of a qcow2 is timed apart, because mmdebstrap has no such step.
"""

import os
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from consul_docker_host.core.report import stage
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.bootstrap import BOOTSTRAP_SECONDS, mmdebstrap_command
from consul_docker_host.image.disk import convert
from consul_docker_host.image.machine import check_machine
from consul_docker_host.image.request import ImageFormat, read_request, with_packages
from tools.bench.bench_build import Ratio, bars, copy_project, measure
from tools.docs.figures import Measured

GOAL = 1.0
_COMPRESSION = "compression of a qcow2"


def image(work: Workspace, *, suite: str, given: str, rounds: int) -> tuple[Measured, ...]:
    """Time the jobs ``rounds`` times in turn, without the boot test, and return medians and ratios."""
    options: dict[str, Any] = {"suite": suite, "format_name": "raw", "size": "", "given": given, "mirror": ""}
    # `inv image` makes a package of a program; the comparison leaves this step out.
    request = with_packages(work, read_request(work, **options, preload=[], is_bios=False), lambda program: program)
    check_machine(request, work.dist)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=work.dist) as name:
        copy, target = Path(name, "copy"), Path(name, "bare")
        copy_project(work.root, copy)
        (copy / "dist").mkdir()
        shutil.copy(request.debs[-1], copy / "dist")
        wanted = [f"--suite={suite}", "--format=raw", "--no-proof", f"--with={given}"]
        jobs: dict[str, Callable[[], float]] = {
            "image, fresh base": lambda: bake_image(copy, [*wanted, "--fresh"]),
            "image, cached base": lambda: bake_image(copy, wanted),
            _COMPRESSION: lambda: _compress(copy / "dist" / "images"),
            "bare mmdebstrap": lambda: bare(mmdebstrap_command(request, target), target),
        }
        # Whoever came first would otherwise wait for a mirror or proxy that the others find warm.
        with stage("warming up"):
            bare(mmdebstrap_command(request, target), target)
        medians = measure(jobs, rounds, is_warm=True)
    *own, (peer, alone) = (job for job in medians.items() if job[0] != _COMPRESSION)
    ratios = (Ratio(label=f"{label} / {peer}", value=seconds / alone, goal=GOAL) for label, seconds in own)
    return *bars("Seconds for a Debian system", medians), *(ratio.figure() for ratio in ratios)


def bare(command: Sequence[str], target: Path) -> float:
    """Run mmdebstrap alone and return its seconds."""
    shutil.rmtree(target, ignore_errors=True)
    os.sync()
    begin = time.perf_counter()
    run(command, timeout=BOOTSTRAP_SECONDS, env=network_environment())
    return time.perf_counter() - begin


def _compress(images: Path) -> float:
    """Write the raw disk of the job before as a compressed qcow2, and return the seconds."""
    (raw,) = images.glob("*.raw")
    os.sync()
    begin = time.perf_counter()
    convert(raw, raw.with_suffix(".qcow2"), ImageFormat.QCOW2, is_compressed=True)
    return time.perf_counter() - begin


def bake_image(copy: Path, options: Sequence[str]) -> float:
    """Build an image in a copy of the project, with a cache of its own, and return the command's seconds."""
    cache = copy / "cache"
    # As for the peer, the files of the previous job are removed and flushed before the clock starts.
    for folder in (copy / "dist" / "images", *([cache] if "--fresh" in options else [])):
        shutil.rmtree(folder, ignore_errors=True)
    os.sync()
    begin = time.perf_counter()
    argv = [sys.executable, "-m", "invoke", "image", *options]
    run(argv, cwd=copy, timeout=BOOTSTRAP_SECONDS, env={**network_environment(), "XDG_CACHE_HOME": str(cache)})
    return time.perf_counter() - begin
