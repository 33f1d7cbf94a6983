"""The benchmark tasks."""

# ruff: noqa: PLC0415 - heavy modules are imported where they are needed
from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.commands.build import ALL, build_into
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace


def bench_build(*, rounds: str = "7") -> None:
    """Benchmark a build against bare fpm calls and bare Invoke."""
    from consul_docker_host.prove import bench_build

    bench_build.build(Workspace(), rounds=rounds_of(rounds))


def bench_repository(*, rounds: str = "7") -> None:
    """Benchmark adding a package to a repository of 2,000, compared with apt-ftparchive."""
    from consul_docker_host.prove.bench_repository import repository

    repository(Workspace(), rounds=rounds_of(rounds))


def bench_image(*, suite: str = "bookworm", with_: str = "", rounds: str = "3") -> None:
    """Benchmark making an image, with and without a cached base, against bare mmdebstrap."""
    from consul_docker_host.prove import bench_image as benchmark
    from consul_docker_host.prove import suites

    work = suites.tested(Workspace())
    build_into(work, *ALL)
    benchmark.image(work, suite=suite, given=with_, rounds=rounds_of(rounds))


def bench_host(*, rounds: str = "5") -> None:
    """Benchmark boot, DNS and service start on virtual machines, with and without the package."""
    _figures("host", "vm", "vm/bench_host.py", rounds=rounds)


def bench_install(*, rounds: str = "5") -> None:
    """Benchmark an install against the same package without maintainer scripts."""
    _figures("install", "install", "install/bench_install.py", rounds=rounds)


def bench_footprint(*, rounds: str = "3") -> None:
    """Benchmark the CPU time and memory that the package takes on a host, against the release b12270f."""
    _figures("footprint", "install", "install/bench_footprint.py", rounds=rounds, options=("--distro=debian-13",))


def bench_cluster(*, rounds: str = "3") -> None:
    """Benchmark init and join, against bare Consul agents that start with the same configuration."""
    _figures("cluster", "install", "install/bench_cluster.py", rounds=rounds, options=("--distro=debian-13",))


def bench_own(*, rounds: str = "3") -> None:
    """Benchmark cdh test on one distribution with a warm cache."""
    _figures("own", "install", "install/bench_own.py", rounds=rounds)


def bench_deploy(*, rounds: str = "3") -> None:
    """Benchmark a deploy to fifty hosts against bare ssh running the same commands."""
    _figures("deploy", "deploy", "deploy/bench_deploy.py", rounds=rounds)


def bench_check(*, rounds: str = "9") -> None:
    """Benchmark check, status and Consul's rendering on a host."""
    _figures("check", "unit", "host/bench_check.py", "host/bench_render.py", rounds=rounds)


def bench_registrar(*, rounds: str = "3", registrator: str = "") -> None:
    """Benchmark the registration of containers: bursts, latency and an idle host, compared with Consul's own speed."""
    options: tuple[str, ...] = ()
    if registrator:
        program = Path(registrator).expanduser().absolute()
        if not os.access(program, os.X_OK) or program.is_dir():
            raise BuildError(
                f"--registrator {registrator}: is not a program", hint="build Registrator, and name the file"
            )
        options = (f"--registrator={program}",)
    _figures("registrar", "install", "install/bench_registrar.py", rounds=rounds, options=options)


def bench_guard(*, rounds: str = "15") -> None:
    """Benchmark the guard's overhead on containers' DNS queries and HTTP requests."""
    _figures("guard", "unit", "host/bench_guard.py", rounds=rounds)


def bench_dns(*, rounds: str = "9") -> None:
    """Benchmark DNS queries on a client agent against stock dnsmasq and Consul, and how soon a service is gone."""
    _figures("dns", "unit", "host/bench_dns.py", rounds=rounds)


def bench_test() -> None:
    """Compare the last runs of ./inv test with its time budget, for a warm and a cold cache."""
    from consul_docker_host.prove import budget

    budget.compare(Workspace())


def record_figures() -> None:
    """Write the figures of the last benchmarks to docs/figures.toml, from which ./inv docs draws them."""
    from consul_docker_host.docs.figures import figures_file
    from consul_docker_host.prove.figures import record

    work = Workspace()
    say(f"{work.shown(figures_file(work))}: {', '.join(record(work))}")


def _figures(name: str, suite: str, *files: str, rounds: str, options: Sequence[str] = ()) -> None:
    from consul_docker_host.prove import suites
    from consul_docker_host.prove.figures import PREFIX, notes_file

    work, count = Workspace(), rounds_of(rounds)
    suites.prepare(work, (suite,))
    build_into(suites.tested(work), *ALL)
    notes = notes_file(work, f"{PREFIX}{name}")
    notes.unlink(missing_ok=True)
    for file in files:
        if not suites.run_figures(work, file, rounds=count, notes=notes, options=options):
            raise BuildError("the benchmark failed", hint="see the messages above")


def rounds_of(text: str) -> int:
    """Return the number of rounds that ``--rounds`` gives."""
    if not (text.isascii() and text.isdigit() and 0 < int(text) < 1000):
        raise BuildError(f"--rounds {text}: must be between 1 and 999")
    return int(text)
