"""The time of `check` and `status` on a healthy host.

`inv bench.check` runs this file. The commands of a rendered tree run in a network namespace, with fakes for Consul,
Docker and systemd.
"""

from __future__ import annotations

import resource
import shutil
import statistics
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.host.conftest import COMMAND, FakeHost
from tests.host.healthy import PROCESS, HealthyHost, make_healthy
from tests.host.network import ENGINE, Network
from tests.support.figures import tell

GOAL_MS = 1000
CPU_GOAL_MS = 500


@dataclass(frozen=True, slots=True)
class Timed:
    """The seconds of one run: by the clock, and on all processors together."""

    clock: float
    processors: float


@pytest.fixture(scope="module")
def measured(rendered: Path, tmp_path_factory: pytest.TempPathFactory, network: Network) -> HealthyHost:
    """Return a healthy host."""
    folder = tmp_path_factory.mktemp("measured")
    shutil.copytree(rendered, folder / "root", symlinks=True)
    return make_connected(FakeHost(root=folder / "root", fakes=folder / "fakes"), network)


def make_connected(host: FakeHost, network: Network) -> HealthyHost:
    """Make a host on which all is well, in the network."""
    made = make_healthy(host)
    entry = host.root / f"proc/{PROCESS}/ns/net"
    entry.parent.mkdir(parents=True)
    entry.symlink_to(f"/proc/{network.container.pid}/ns/net")
    # As on a host whose Consul has read all of its files.
    host.write("run/consul-docker-host/consul.started", "")
    return HealthyHost(host=made.host, network=network)


@pytest.fixture(scope="module", autouse=True)
def served(network: Network, measured: HealthyHost) -> Iterator[None]:
    """Let agent and DNS answer."""
    with network.serve(measured.data, engine=measured.host.root / ENGINE):
        yield


def timed(healthy: HealthyHost, command: str) -> Timed:
    """Run the command; it finds nothing wrong."""
    begin, before = time.perf_counter(), resource.getrusage(resource.RUSAGE_CHILDREN)
    done = healthy.start(str(healthy.host.root / COMMAND), command)
    clock, after = time.perf_counter() - begin, resource.getrusage(resource.RUSAGE_CHILDREN)
    assert done.returncode == 0, done.stdout + done.stderr
    return Timed(clock, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)


@pytest.mark.parametrize("command", ["check", "status"])
def test_the_time_of_a_command(measured: HealthyHost, rounds: int, command: str) -> None:
    runs = [timed(measured, command) for _ in range(rounds)]
    clock, cpu = statistics.median(run.clock for run in runs), statistics.median(run.processors for run in runs)
    tell(f"{command}: elapsed time (median of {rounds})", f"{clock * 1000:.0f} ms", f"<= {GOAL_MS} ms")
    tell(f"{command}: CPU time (median of {rounds})", f"{cpu * 1000:.0f} ms", f"<= {CPU_GOAL_MS} ms")
