"""Figures of the registration of containers, measured with a real Consul and printed with their goals.

`inv bench.registrar` runs this file. Docker is a stand-in that can start a thousand containers at one moment. What
Consul itself needs for as many registrations is measured in turn with each burst. With --registrator PATH the same is
measured of Registrator's own program.
"""

from __future__ import annotations

import http.client
import json
import os
import queue
import socket
import statistics
import threading
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from host_program.system import netns
from tests.install.native import ADDRESS, NATIVE, engine_command
from tests.support.containers.publishing import Publishing, publishing
from tests.support.figures import draw, tell
from tests.support.programs.registrator import World, running_world

BURST = 1000
# How many registrations the package's own program sends at once.
AT_ONCE = 8
RATES = (10, 20, 50)
RATE_SECONDS = 6
RESTARTS = 100
IDLE_SECONDS = 20.0
# That of the package's settings.
RESYNC_SECONDS = 30
# The first regular look after a burst describes each container that had its event alone.
SETTLE_SECONDS = 12.0
WAIT_SECONDS = 300.0
POLL_SECONDS = 0.01
GOAL_BURST = 1.5
GOAL_LATENCY = 100.0
GOAL_IDLE = 0.5 * IDLE_SECONDS / 60
GOAL_MEMORY = 40
OWN = "registrar"
TICK = os.sysconf("SC_CLK_TCK")


@dataclass(kw_only=True)
class Bench:
    """An engine at work between the stand-in for Docker and a real Consul."""

    engine: str
    host: Publishing
    world: World
    ports: Iterator[int] = field(default_factory=lambda: iter(range(20_000, 60_000)))

    def connect(self) -> http.client.HTTPConnection:
        """Connect to Consul, which listens in the network of the bench."""
        link = netns.inside(
            f"/run/netns/{self.host.netns}", lambda: socket.create_connection(("127.0.0.1", 8500), timeout=60)
        )
        assert link
        connection = http.client.HTTPConnection("127.0.0.1", 8500)
        connection.sock = link
        return connection

    def services(self, connection: http.client.HTTPConnection) -> dict[str, int]:
        """Return the ports of the registered services, by their containers' names."""
        connection.request("GET", "/v1/agent/services")
        found = json.loads(connection.getresponse().read())
        return {name.split(":")[1]: each["Port"] for name, each in found.items()}

    def start(self, *names: str) -> None:
        """Start containers, or start them again at another port."""
        for name in names:
            ident = name.encode().hex().rjust(64, "0")
            if ident in self.world.containers:
                self.world.events.put({"status": "die", "id": ident, "Action": "die"})
            self.world.containers[ident] = container(ident, name, next(self.ports))
            self.world.events.put({"status": "start", "id": ident, "Action": "start"})

    def stop_all(self) -> None:
        """End all containers."""
        idents = list(self.world.containers)
        self.world.containers.clear()
        for ident in idents:
            self.world.events.put({"status": "die", "id": ident, "Action": "die"})

    def wrong(self, connection: http.client.HTTPConnection) -> int:
        """Return how many services are missing, left over or at a wrong port."""
        wanted = {
            each["Name"][1:]: int(each["NetworkSettings"]["Ports"]["80/tcp"][0]["HostPort"])
            for each in self.world.containers.values()
        }
        found = self.services(connection)
        return sum(found.get(name) != wanted.get(name) for name in found.keys() | wanted.keys())

    def tell(self, what: str, value: str, goal: str) -> None:
        """Print a figure of the engine; the goals are the package's own."""
        tell(f"{self.engine}: {what}", value, goal if self.engine == OWN else "")

    def until_equal(self) -> list[tuple[float, float]]:
        """Wait until Consul has what runs; return after how many seconds how many services were wrong."""
        found: list[tuple[float, float]] = []
        begin = time.monotonic()
        with closing(self.connect()) as connection:
            while not found or found[-1][1]:
                wrong = self.wrong(connection)
                found.append((time.monotonic() - begin, float(wrong)))
                assert found[-1][0] < WAIT_SECONDS, "the catalogue does not become equal"
                time.sleep(0.02 if wrong else 0)
        return found


def container(ident: str, name: str, port: int) -> dict[str, Any]:
    """Return Docker's description of a container that publishes port 80."""
    return {
        "Id": ident,
        "Name": f"/{name}",
        "Config": {"Image": "site", "Env": ["SERVICE_TAGS=a,b"], "Labels": {}, "Hostname": name},
        "State": {"Running": True},
        "HostConfig": {"NetworkMode": "bridge"},
        "NetworkSettings": {
            "Ports": {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": str(port)}]},  # noqa: S104 - as Docker shows it
            "Networks": {"bridge": {"IPAddress": "172.17.0.2"}},
        },
    }


def floor(bench: Bench) -> float:
    """Return how long Consul takes for as many registrations as a burst has, each sent without any other work."""
    numbers: queue.SimpleQueue[int] = queue.SimpleQueue()
    for number in range(BURST):
        numbers.put(number)

    def work(prefix: str, *, is_removal: bool) -> None:
        with closing(bench.connect()) as connection:
            while True:
                try:
                    number = numbers.get_nowait()
                except queue.Empty:
                    return
                service = {"ID": f"floor-{number}", "Name": "site", "Address": ADDRESS, "Port": 20_000 + number}
                body = None if is_removal else json.dumps({**service, "Tags": ["a", "b"], "Meta": {"container": "x"}})
                connection.request("PUT", prefix + (f"/floor-{number}" if is_removal else ""), body)
                connection.getresponse().read()

    def run(path: str, *, is_removal: bool) -> float:
        begin = time.monotonic()
        threads = [
            threading.Thread(target=work, args=(f"/v1/agent/service/{path}",), kwargs={"is_removal": is_removal})
            for _ in range(AT_ONCE)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(WAIT_SECONDS)
        return time.monotonic() - begin

    seconds = run("register", is_removal=False)
    for number in range(BURST):
        numbers.put(number)
    run("deregister", is_removal=True)
    return seconds


def latencies(bench: Bench, rate: int) -> list[float]:
    """Start containers at a steady rate; return the milliseconds until each is in Consul."""
    names = [f"at-{rate}-{number}" for number in range(rate * RATE_SECONDS)]
    started: dict[str, float] = {}

    def start() -> None:
        for name in names:
            started[name] = time.monotonic()
            bench.start(name)
            time.sleep(1 / rate)

    # One thread asks for all of them: many would keep the stand-in, which is in this process, from answering.
    starter = threading.Thread(target=start)
    starter.start()
    taken: dict[str, float] = {}
    with closing(bench.connect()) as connection:
        while len(taken) < len(names):
            found = bench.services(connection).keys() & started.keys() - taken.keys()
            taken |= {name: (time.monotonic() - started[name]) * 1000 for name in found}
            assert not started or time.monotonic() - min(started.values()) < WAIT_SECONDS, "not all are registered"
            time.sleep(POLL_SECONDS)
    starter.join()
    return sorted(taken.values())


def use_of(process: int) -> tuple[float, float]:
    """Return the processor time of a process in seconds, and its memory in MiB."""
    fields = Path(f"/proc/{process}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()
    resident = int(Path(f"/proc/{process}/statm").read_text(encoding="ascii").split()[1])
    return (int(fields[11]) + int(fields[12])) / TICK, resident * os.sysconf("SC_PAGESIZE") / 2**20


def test_how_soon_containers_are_in_consul(request: pytest.FixtureRequest, rounds: int, tmp_path: Path) -> None:
    """Print the figures of the package's own program, and of Registrator's if its path is given."""
    own = str(request.config.getoption("registrator"))
    for engine in (NATIVE, *(["image"] if own else [])):
        folder = tmp_path / engine
        folder.mkdir()
        world = World()
        with publishing(has_engine=False) as host, running_world(world, host.folder) as (link, _):
            argv, variables = engine_command(
                engine, Path(own), folder, socket=link, consul="127.0.0.1:8500", resync=RESYNC_SECONDS
            )
            host.start("registrar", *argv, environment=variables)
            measure(Bench(engine=OWN if engine == NATIVE else "Registrator", host=host, world=world), rounds)


def measure(bench: Bench, rounds: int) -> None:
    """Print the figures of one engine."""
    bench.start("first")
    bench.until_equal()
    bursts, floors, ends = [], [], []
    for _ in range(rounds):
        floors.append(floor(bench))
        bench.start(*(f"web-{number}" for number in range(BURST)))
        curve = bench.until_equal()
        bursts.append(curve[-1][0])
        bench.stop_all()
        ends.append(bench.until_equal()[-1][0])
    draw(f"Wrong services after {BURST} containers start at once, by seconds", bench.engine, curve)
    burst, base = statistics.median(bursts), statistics.median(floors)
    what = f"{BURST} containers start at once: {burst:.1f} s / as many bare registrations: {base:.1f} s"
    bench.tell(what, f"{burst / base:.2f}", f"<= {GOAL_BURST:.2f}")
    bench.tell(
        f"{BURST} containers stop at once, compared with the same",
        f"{statistics.median(ends) / base:.2f}",
        f"<= {GOAL_BURST:.2f}",
    )
    times = []
    for rate in RATES:
        taken = latencies(bench, rate)
        middle, late = statistics.median(taken), taken[int(len(taken) * 0.95)]
        times.append((float(rate), late))
        what = f"a container starts -> it is in Consul, p95 at {rate} a second; median {middle:.0f} ms"
        bench.tell(what, f"{late:.0f} ms", f"<= {GOAL_LATENCY:.0f} ms")
    draw("Milliseconds until 95 of 100 containers are in Consul, by starts in a second", bench.engine, times)
    bench.start(*(f"again-{number}" for number in range(RESTARTS)))
    bench.start(*(f"again-{number}" for number in range(RESTARTS)))
    time.sleep(1)
    with closing(bench.connect()) as connection:
        bench.tell(f"wrong services 1 s after {RESTARTS} restarts at new ports", str(bench.wrong(connection)), "0")
    idle(bench)


def idle(bench: Bench) -> None:
    """Print what the engine uses beside a thousand containers that do not change."""
    bench.start(*(f"web-{number}" for number in range(BURST)))
    bench.until_equal()
    time.sleep(SETTLE_SECONDS)
    process = bench.host.processes["registrar"].pid
    before, _ = use_of(process)
    time.sleep(IDLE_SECONDS)
    after, memory = use_of(process)
    what = f"processor time in {IDLE_SECONDS:.0f} s beside {BURST} containers that run on"
    bench.tell(what, f"{after - before:.2f} s", f"<= {GOAL_IDLE:.2f} s")
    bench.tell("memory then", f"{memory:.0f} MiB", f"<= {GOAL_MEMORY} MiB")
