"""The benchmark tasks."""

import os
from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.commands.build import ALL, build_into
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
lazy from tools.bench.bench_build import measure_build
lazy from tools.bench.figures import measuring, record, report
lazy from tools.docs.figures import figures_file
lazy from tools.runner import suites


def bench_build(*, rounds: str = "7") -> None:
    """Benchmark a build against two bare fpm calls."""
    work, count = Workspace(), _count_of(rounds)
    with measuring(work, "bench.build", rounds=count) as notes:
        report(notes, *measure_build(work, rounds=count))


def bench_host(*, rounds: str = "1") -> None:
    """Benchmark the boot of a virtual machine, with and without the package."""
    _run_benchmark("host", "vm", "vm/bench_host.py", rounds=rounds)


def bench_footprint(*, rounds: str = "3") -> None:
    """Benchmark the CPU time and memory that the package takes on a host."""
    _run_benchmark("footprint", "install", "install/bench_footprint.py", rounds=rounds, options=("--distro=debian-13",))


def bench_scale(*, hosts: str = "100") -> None:
    """Benchmark clusters of 10 and more hosts with 5,000 services, and estimate what larger ones need."""
    if not (hosts.isascii() and hosts.isdigit() and 10 < int(hosts) <= 240):
        raise BuildError(f"--hosts {hosts}: must be between 11 and 240")
    options = ("--distro=debian-13", f"--hosts={hosts}")
    _run_benchmark("scale", "install", "install/bench_scale.py", rounds="1", options=options)


def bench_deploy(*, rounds: str = "1") -> None:
    """Benchmark a deploy to fifty hosts against bare ssh running the same commands, then run bench.update."""
    _run_benchmark("deploy", "deploy", "deploy/bench_deploy.py", rounds=rounds)
    bench_update(rounds=rounds)


def bench_update(*, rounds: str = "3") -> None:
    """Benchmark the deploy of an application's new version against drain and compose up by hand over ssh."""
    options = ("--distro=debian-13",)
    _run_benchmark("update", "deploy", "install/bench_update.py", rounds=rounds, options=options, needs=("install",))


def bench_traffic(*, rounds: str = "1", registrator: str = "") -> None:
    """Benchmark an application's failed requests during reboots and restarts, against the article's set-up."""
    options = ["--distro=debian-13"]
    if registrator:
        program = Path(registrator).expanduser().absolute()
        if not os.access(program, os.X_OK) or program.is_dir():
            hint = "build Registrator, and name the file"
            raise BuildError(f"--registrator {registrator}: is not a program", hint=hint)
        options.append(f"--registrator={program}")
    _run_benchmark("traffic", "install", "install/bench_traffic.py", rounds=rounds, options=options, needs=("clients",))


def bench_outage(*, rounds: str = "5") -> None:
    """Benchmark how soon a client's DNS is right after a network outage, against the article's set-up."""
    _run_benchmark("outage", "install", "install/bench_outage.py", rounds=rounds, options=("--distro=debian-13",))


def bench_dns(*, rounds: str = "5") -> None:
    """Benchmark containers' DNS queries against dnsmasq, CoreDNS and unbound in front of a stock Consul agent."""
    _run_benchmark("dns", "unit", "host/bench_dns.py", rounds=rounds)


def record_figures() -> None:
    """Write the figures of the last benchmarks to docs/figures.toml, for docs/concepts/performance.md."""
    work = Workspace()
    say(f"{work.shown(figures_file(work))}: {', '.join(record(work))}")


def _run_benchmark(
    name: str, suite: str, file: str, *, rounds: str, options: Sequence[str] = (), needs: Sequence[str] = ()
) -> None:
    work, count = Workspace(), _count_of(rounds)
    suites.install_tools((suite, *needs)).refuse()
    build_into(suites.tested(work), *ALL)
    with measuring(work, f"bench.{name}", rounds=count) as notes:
        is_done = suites.run_figures(work, file, rounds=count, notes=notes, options=options)
        # pytest also succeeds if it skips all, for want of a tool.
        if not (is_done and notes.exists()):
            raise BuildError("the benchmark failed", hint="see the messages above")


def _count_of(text: str) -> int:
    """Return the number of rounds that ``--rounds`` gives."""
    if not (text.isascii() and text.isdigit() and 0 < int(text) < 1000):
        raise BuildError(f"--rounds {text}: must be between 1 and 999")
    return int(text)
