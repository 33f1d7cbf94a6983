"""The benchmark tasks."""

import os
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from consul_docker_host.commands.build import ALL, build_into
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
lazy from tools.bench import bench_build as build_benchmark
lazy from tools.bench import bench_image as image_benchmark
lazy from tools.bench.bench_repository import repository
lazy from tools.bench.figures import PREFIX, measuring, record, report
lazy from tools.docs.figures import Measured, figures_file
lazy from tools.runner import suites


def bench_build(*, rounds: str = "7") -> None:
    """Benchmark a build against two bare fpm calls."""
    _in_process("build", Workspace(), build_benchmark.build, rounds=rounds)


def bench_repository(*, rounds: str = "7") -> None:
    """Benchmark adding a package to a repository of 2,000, compared with apt-ftparchive."""
    _in_process("repo", Workspace(), repository, rounds=rounds)


def bench_image(*, suite: str = "bookworm", with_: str = "", rounds: str = "3") -> None:
    """Benchmark making an image, with and without a cached base, against bare mmdebstrap."""
    work = suites.tested(Workspace())
    build_into(work, *ALL)
    _in_process("image", work, partial(image_benchmark.image, suite=suite, given=with_), rounds=rounds)


def bench_host(*, rounds: str = "1") -> None:
    """Benchmark the boot of a virtual machine, with and without the package."""
    _figures("host", "vm", "vm/bench_host.py", rounds=rounds)


def bench_install(*, rounds: str = "5") -> None:
    """Benchmark an install against the same package without maintainer scripts."""
    _figures("install", "install", "install/bench_install.py", rounds=rounds)


def bench_footprint(*, rounds: str = "3") -> None:
    """Benchmark the CPU time and memory that the package takes on a host."""
    _figures("footprint", "install", "install/bench_footprint.py", rounds=rounds, options=("--distro=debian-13",))


def bench_cluster(*, rounds: str = "3") -> None:
    """Benchmark init and join, against bare Consul agents that start with the same configuration."""
    _figures("cluster", "install", "install/bench_cluster.py", rounds=rounds, options=("--distro=debian-13",))


def bench_scale(*, hosts: str = "100") -> None:
    """Benchmark clusters of 10 and more hosts with 5,000 services, and estimate what larger ones need."""
    if not (hosts.isascii() and hosts.isdigit() and 10 < int(hosts) <= 240):
        raise BuildError(f"--hosts {hosts}: must be between 11 and 240")
    options = ("--distro=debian-13", f"--hosts={hosts}")
    _figures("scale", "install", "install/bench_scale.py", rounds="1", options=options)


def bench_own(*, rounds: str = "3") -> None:
    """Benchmark cdh test, without and with its drills, on one distribution with a warm cache."""
    _figures("own", "install", "install/bench_own.py", rounds=rounds)


def bench_deploy(*, rounds: str = "1") -> None:
    """Benchmark a deploy to fifty hosts against bare ssh running the same commands, then run bench.update."""
    _figures("deploy", "deploy", "deploy/bench_deploy.py", rounds=rounds)
    bench_update(rounds=rounds)


def bench_setup(*, rounds: str = "1") -> None:
    """Benchmark the first deploy to three bare hosts against install.sh, init and join over ssh."""
    options = ("--distro=debian-13",)
    _figures("setup", "deploy", "install/bench_setup.py", rounds=rounds, options=options, needs=("install",))


def bench_update(*, rounds: str = "3") -> None:
    """Benchmark the deploy of an application's new version against drain and compose up by hand over ssh."""
    options = ("--distro=debian-13",)
    _figures("update", "deploy", "install/bench_update.py", rounds=rounds, options=options, needs=("install",))


def bench_check(*, rounds: str = "5") -> None:
    """Benchmark how the registrar, check and apply grow from 100 to 1,000 containers."""
    _figures("check", "install", "install/bench_check.py", rounds=rounds, options=("--distro=debian-13",))


def bench_services(*, rounds: str = "15") -> None:
    """Benchmark services --all with 5,000 instances, against the bare calls of Consul's API."""
    _figures("services", "install", "install/bench_services.py", rounds=rounds, options=("--distro=debian-13",))


def bench_registrar(*, rounds: str = "3", registrator: str = "") -> None:
    """Benchmark how soon another host resolves a new container, against bare registrations by Consul's API."""
    options = _registrator_option(registrator)
    _figures("registrar", "install", "install/bench_registrar.py", rounds=rounds, options=options, needs=("unit",))


def bench_traffic(*, rounds: str = "1", registrator: str = "") -> None:
    """Benchmark an application's failed requests during reboots and restarts, against the article's set-up."""
    options = ("--distro=debian-13", *_registrator_option(registrator))
    _figures("traffic", "install", "install/bench_traffic.py", rounds=rounds, options=options, needs=("clients",))


def bench_outage(*, rounds: str = "5") -> None:
    """Benchmark how soon a client's DNS is right after a network outage, against the article's set-up."""
    _figures("outage", "install", "install/bench_outage.py", rounds=rounds, options=("--distro=debian-13",))


def bench_boot(*, rounds: str = "9", registrator: str = "") -> None:
    """Benchmark how soon after power-on another host reaches a container, against the article's set-up."""
    options = ("--distro=debian-13", *_registrator_option(registrator))
    _figures("boot", "install", "install/bench_boot.py", rounds=rounds, options=options)


def _registrator_option(registrator: str) -> tuple[str, ...]:
    if not registrator:
        return ()
    program = Path(registrator).expanduser().absolute()
    if not os.access(program, os.X_OK) or program.is_dir():
        raise BuildError(f"--registrator {registrator}: is not a program", hint="build Registrator, and name the file")
    return (f"--registrator={program}",)


def bench_guard(*, rounds: str = "15") -> None:
    """Benchmark the guard's overhead on containers' DNS queries and HTTP requests."""
    _figures("guard", "unit", "host/bench_guard.py", rounds=rounds)


def bench_dns(*, rounds: str = "5") -> None:
    """Benchmark containers' DNS queries against dnsmasq, CoreDNS and unbound in front of a stock Consul agent."""
    _figures("dns", "unit", "host/bench_dns.py", rounds=rounds)


def record_figures() -> None:
    """Write the figures of the last benchmarks to docs/figures.toml, for docs/concepts/performance.md."""
    work = Workspace()
    say(f"{work.shown(figures_file(work))}: {', '.join(record(work))}")


def _in_process(name: str, work: Workspace, benchmark: Callable[..., Sequence[Measured]], *, rounds: str) -> None:
    count = rounds_of(rounds)
    with measuring(work, f"{PREFIX}{name}", rounds=count) as notes:
        report(notes, *benchmark(work, rounds=count))


def _figures(
    name: str, suite: str, file: str, *, rounds: str, options: Sequence[str] = (), needs: Sequence[str] = ()
) -> None:
    work, count = Workspace(), rounds_of(rounds)
    suites.prepare(work, (suite, *needs))
    build_into(suites.tested(work), *ALL)
    with measuring(work, f"{PREFIX}{name}", rounds=count) as notes:
        is_done = suites.run_figures(work, file, rounds=count, notes=notes, options=options)
        # pytest also succeeds if it skips all, for want of a tool.
        if not (is_done and notes.exists()):
            raise BuildError("the benchmark failed", hint="see the messages above")


def rounds_of(text: str) -> int:
    """Return the number of rounds that ``--rounds`` gives."""
    if not (text.isascii() and text.isdigit() and 0 < int(text) < 1000):
        raise BuildError(f"--rounds {text}: must be between 1 and 999")
    return int(text)
