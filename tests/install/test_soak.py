"""Scenario: containers come, change and go for minutes, what serves them is killed, and the catalogue is what runs.

    ./inv test.install --long --args='tests/install/test_soak.py --soak=3600'

The engine, Consul and the package's own program are killed in turn while the containers change. After each round they
rest for a moment, and then no service is missing, none is left over, and none is wrong.
"""

import gc
import random
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import docker
import pytest
from docker.errors import DockerException
from docker.types import CancellableStream
from requests.exceptions import RequestException

from consul_docker_host.core.report import say
from consul_docker_host.testbed.speed import scaled
from tests.install.native import native_command
from tests.support.containers.publishing import AGENT, ENGINE, IMAGE, Publishing, publishing

pytestmark = [
    pytest.mark.long,
    pytest.mark.runs_on("debian-13"),
    # Docker's library leaves a connection open when the engine is killed.
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]

ADDRESS = "10.1.2.3"
# Events of containers in a second, on a machine that is as fast as the reference.
RATE = 20
ROUND_SECONDS = 25.0
# How long the catalogue may differ after the last change, and after a program has been started again.
SOON, LATER = 3.0, 15.0
CLIENTS = 8
CONTAINERS = 4
REGISTRAR, CONSUL, FORGETFUL = "registrar", "consul", "consul without its data"
# The program is not killed after these, so that its memory and open files are those of a long run.
FAULTS = (REGISTRAR, CONSUL, ENGINE, FORGETFUL, "")
LAST_FAULTS = (CONSUL, "", FORGETFUL, ENGINE, "")
# What a program may grow by (KiB) once it has seen every kind of change.
GROWTH = 2048
# By their weight: what a container publishes, and how it ends.
KINDS: dict[str, tuple[int, dict[str, Any]]] = {
    "one port": (6, {"ports": {"80/tcp": None}}),
    "two ports": (2, {"ports": {"80/tcp": None, "53/udp": None}}),
    "loopback": (1, {"ports": {"80/tcp": ("127.0.0.1", None)}}),
    "always": (2, {"ports": {"80/tcp": None}, "restart_policy": {"Name": "always"}}),
    "crashes": (1, {"ports": {"80/tcp": None}, "restart_policy": {"Name": "always"}, "command": ["sleep", "1"]}),
    "is checked": (
        1,
        {"ports": {"80/tcp": None}, "healthcheck": {"test": ["CMD", "/bin/busybox", "true"], "interval": 2 * 10**9}},
    ),
}
# A health check causes events of other kinds each time it runs.
EVENTS = ("create", "start", "die", "kill", "stop", "restart", "pause", "unpause", "rename", "destroy", "health_status")
# By their weight.
CHANGES = {"start": 3, "remove": 2, "stop": 1, "kill": 1, "restart": 1, "rename": 8, "pause": 16}
# What a client meets while the engine is killed, or another client changes the same container.
FAULTY = (DockerException, RequestException, OSError)
HEALTH = {"healthy": "passing", "unhealthy": "critical", "health: starting": "warning"}


class Lasting(Publishing):
    """A host whose Consul keeps its services while it does not run."""

    @property
    def agent(self) -> tuple[str, ...]:
        """The options of Consul's command."""
        return (*AGENT, f"-data-dir={self.folder}/consul")


@dataclass(kw_only=True)
class Churn:
    """What changes the containers, as several users at once would."""

    socket: Path
    seed: int
    events: int = 0
    done: dict[str, int] = field(default_factory=dict)
    names: Iterator[int] = field(default_factory=lambda: iter(range(10**9)))

    def client(self) -> docker.DockerClient:
        """Connect to the engine; a killed one leaves no usable connection."""
        return docker.DockerClient(base_url=f"unix://{self.socket}", version="1.41", timeout=60)

    @contextmanager
    def counting(self) -> Iterator[None]:
        """Count the engine's events of containers until the end of the block."""
        end = threading.Event()
        streams: list[CancellableStream[Any]] = []

        def count() -> None:
            while not end.is_set():
                with suppress(*FAULTY), closing(self.client()) as client:
                    streams.append(client.events(filters={"type": "container", "event": list(EVENTS)}, decode=True))
                    for _ in streams[-1]:
                        self.events += 1
                time.sleep(0.1)

        counter = threading.Thread(target=count)
        counter.start()
        try:
            yield
        finally:
            end.set()
            streams[-1].close()
            counter.join(scaled(60))

    @contextmanager
    def running(self) -> Iterator[None]:
        """Change containers until the end of the block, and then until the last change is complete."""
        end = threading.Event()
        begin, before = time.monotonic(), self.events

        def is_ahead() -> bool:
            return self.events - before > (time.monotonic() - begin) * RATE

        workers = [threading.Thread(target=self._work, args=(number, end, is_ahead)) for number in range(CLIENTS)]
        for worker in workers:
            worker.start()
        try:
            yield
        finally:
            end.set()
            for worker in workers:
                worker.join(scaled(60))
        assert not any(worker.is_alive() for worker in workers), "the engine has not completed a change"

    def _work(self, number: int, end: threading.Event, is_ahead: Callable[[], bool]) -> None:
        chance = random.Random(f"{self.seed} {number} {self.events}")  # noqa: S311 - no secret
        with closing(self.client()) as client:
            while not end.is_set():
                if is_ahead():
                    time.sleep(0.02)
                    continue
                try:
                    self._change(client, number, chance)
                except FAULTY:
                    # Another change was quicker, or the engine is killed.
                    time.sleep(0.05)

    def _change(self, client: docker.DockerClient, number: int, chance: random.Random) -> None:
        """Change one of the containers of a client in one way."""
        own = client.containers.list(all=True, sparse=True, filters={"name": f"^/soak-{number}-"})
        (change,) = chance.choices(list(CHANGES), list(CHANGES.values()))
        if len(own) < 2 or (change == "start" and len(own) < CONTAINERS):
            (kind,) = chance.choices(list(KINDS), [weight for weight, _ in KINDS.values()])
            client.containers.run(IMAGE, detach=True, name=self._name(number), **KINDS[kind][1])
            self.done[kind] = self.done.get(kind, 0) + 1
            return
        container = chance.choice(own)
        state = container.attrs["State"]
        if state == "paused" and change != "remove":
            change = "unpause"
        elif state != "running" and change not in {"remove", "rename"}:
            change = "restart"
        if change == "rename":
            container.rename(self._name(number))
        elif change == "remove":
            container.remove(force=True)
        elif change in {"stop", "restart"}:
            getattr(container, change)(timeout=0)
        else:
            getattr(container, change)()
        self.done[change] = self.done.get(change, 0) + 1

    def _name(self, number: int) -> str:
        return f"soak-{number}-{next(self.names)}"


@dataclass(kw_only=True)
class World:
    """The host, and the program under test."""

    host: Lasting
    folder: Path
    uses: list[tuple[int, int, int]] = field(default_factory=list)

    def start(self) -> None:
        """Start the package's own program."""
        settings = f"HOST_IP={ADDRESS}\nREGISTRATOR_ENGINE=native\n"
        argv, variables = native_command(
            self.folder, socket=self.host.socket, consul="127.0.0.1:8500", settings=settings
        )
        self.host.start(REGISTRAR, *argv, environment=variables)

    def kill(self, fault: str) -> None:
        """Kill a program, and start it again a moment later."""
        name = CONSUL if fault == FORGETFUL else fault
        self.host.end(name, is_killed=True)
        if fault == FORGETFUL:
            shutil.rmtree(self.host.folder / "consul")
        time.sleep(1)
        {REGISTRAR: self.start, CONSUL: self.host.start_consul, ENGINE: self.host.start_engine}[name]()

    def registered(self) -> dict[str, tuple[object, ...]]:
        """Return the services that Consul has: their addresses, ports and health, by container and port."""
        services, checks = self.host.ask("agent/services"), self.host.ask("agent/checks")
        if services is None or checks is None:
            return {"Consul does not answer": ()}
        health = {each["ServiceID"]: each["Status"] for each in checks.values()}
        return {
            ident.partition(":")[2]: (each["Address"], each["Port"], health.get(ident, ""))
            for ident, each in services.items()
        }

    def published(self, client: docker.DockerClient) -> dict[str, tuple[object, ...]]:
        """Return the services that the running containers should have."""
        found: dict[str, tuple[object, ...]] = {}
        for each in client.api.containers():
            if each["State"] != "running":
                continue
            health = HEALTH.get(each["Status"].partition("(")[2].rstrip(")"), "")
            for port in each["Ports"]:
                if port.get("IP") == "0.0.0.0":  # noqa: S104 - nothing is bound
                    suffix = ":udp" if port["Type"] == "udp" else ""
                    ident = f"{each['Names'][0][1:]}:{port['PrivatePort']}{suffix}"
                    found[ident] = (ADDRESS, port["PublicPort"], health)
        return found

    def differences(self, client: docker.DockerClient) -> list[str]:
        """Return what is missing, left over or wrong in Consul; containers that change meanwhile may be either way."""
        before, has, after = self.published(client), self.registered(), self.published(client)
        return [
            f"{ident}: runs as {before.get(ident)}, Consul has {has.get(ident)}"
            for ident in sorted({*before, *has, *after})
            if has.get(ident) not in {before.get(ident), after.get(ident)}
        ]

    def wait_until_equal(self, client: docker.DockerClient, seconds: float) -> float:
        """Wait until Consul has what runs and nothing else; return how long that took."""
        begin = time.monotonic()
        while found := self.differences(client):
            assert time.monotonic() - begin < scaled(seconds), "\n".join([*found, self.log()])
            time.sleep(0.1)
        return time.monotonic() - begin

    def log(self) -> str:
        """Return the end of what the program has reported."""
        return (self.host.folder / f"{REGISTRAR}.log").read_text()[-4000:]

    def note_use(self) -> tuple[int, int, int]:
        """Note and return the program's process, its memory (KiB) and its open files."""
        place = Path("/proc") / str(self.host.processes[REGISTRAR].pid)
        memory = next(line for line in (place / "status").read_text().splitlines() if line.startswith("VmRSS"))
        self.uses.append((int(place.name), int(memory.split()[1]), len(list((place / "fd").iterdir()))))
        return self.uses[-1]


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Let the test end in time for as long as it is to take."""
    seconds = int(metafunc.config.getoption("soak"))
    metafunc.parametrize("seconds", [pytest.param(seconds, marks=pytest.mark.timeout(3 * seconds + 600))])


@pytest.fixture
def world(tmp_path: Path) -> Iterator[World]:
    """Give a host on which the program runs."""
    with publishing(Lasting) as host:
        made = World(host=host, folder=tmp_path)  # type: ignore[arg-type]
        made.start()
        yield made
    # What is left of connections to killed engines is reported here, where it is expected. A pool frees its
    # connections only when it is collected itself.
    for _ in range(5):
        gc.collect()


def test_the_catalogue_is_what_runs_whatever_happens(world: World, seconds: int) -> None:
    churn = Churn(socket=world.host.socket, seed=time.time_ns() % 10**6)
    begin, rounds = time.monotonic(), 0
    with churn.counting():
        while (elapsed := time.monotonic() - begin) < seconds:
            faults = FAULTS if elapsed < seconds / 3 else LAST_FAULTS
            fault = faults[rounds % len(faults)]
            rounds += 1
            start, before = time.monotonic(), churn.events
            with churn.running():
                time.sleep(ROUND_SECONDS / 2)
                if fault:
                    world.kill(fault)
                time.sleep(ROUND_SECONDS / 2)
            rate = (churn.events - before) / (time.monotonic() - start)
            with closing(churn.client()) as client:
                took = world.wait_until_equal(client, LATER if fault else SOON)
                equal = len(world.published(client))
            _, memory, files = world.note_use()
            say(
                f"{elapsed:5.0f} s  {rate:3.0f} events/s  {equal} services equal after {took:.1f} s  "
                f"{memory} KiB, {files} files  {fault and 'killed: '}{fault}"
            )
    say(f"seed {churn.seed}, {churn.events} events: {churn.done}")
    missing = {*KINDS, *CHANGES, "unpause"} - {"start", *churn.done}
    assert not missing, f"nothing did {missing}"
    process = world.uses[-1][0]
    steady = [use for use in world.uses if use[0] == process][1:] or world.uses[-1:]
    sizes, handles = [use[1] for use in steady], [use[2] for use in steady]
    assert sizes[-1] - sizes[0] < GROWTH, f"memory grows: {sizes}"
    # A connection may be open at any of these moments.
    assert min(handles[-3:]) <= min(handles[:3]), f"open files are left: {handles}"
