"""Scenario: of each kind of container Registrator, real or not, tells Consul what fayrus/registrator v9.2.0 told.

What the tests of booted machines show with the stand-in holds for the real one as far as this scenario goes; with
--registrator PATH it is run with that one, which is how the expectations were found. The package's own program tells
the same, except where other hosts reach nothing.
"""

import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.testbed.speed import scaled
from tests.install.native import ADDRESS, NATIVE, engine_command
from tests.install.registrator_kinds import FURTHER, HOSTNAME, TWO, UDP, container, service, summary
from tests.support.programs.registrator import World, running_world

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13")]

# By what is special about it: the container, and the services that it becomes.
KINDS: dict[str, tuple[dict[str, Any], list[dict[str, Any]]]] = {
    "named by its image": (container(), [service("nginx")]),
    "named": (container("SERVICE_NAME=site"), [service("site")]),
    "in a network of users": (container(network="own"), [service("nginx")]),
    "with the host's network": (
        container("SERVICE_80_NAME=site", ports={}, network="host", exposed=("80/tcp",)),
        [service("site", 80)],
    ),
    "without a network": (container(ports={}, network="none", exposed=("80/tcp",)), [service("nginx", 80)]),
    "not published": (container(ports={"80/tcp": None}), []),
    "two ports": (
        container("SERVICE_NAME=site", ports=TWO),
        [service("site-80"), service("site-443", 32769, identity="web:443")],
    ),
    "two ports, one named": (
        container("SERVICE_443_NAME=tls", ports=TWO),
        [service("nginx-80"), service("tls", 32769, identity="web:443")],
    ),
    "two ports, one ignored": (container("SERVICE_443_IGNORE=1", ports=TWO), [service("nginx-80")]),
    "ignored": (container("SERVICE_IGNORE=1"), []),
    "of UDP": (container(ports=UDP), [service("nginx", 32770, identity="web:53:udp", Tags=["udp"])]),
    "named for a protocol": (container("SERVICE_80_UDP_NAME=no", "SERVICE_80_TCP_NAME=yes"), [service("yes")]),
    "tagged": (container("SERVICE_TAGS=a,b"), [service("nginx", Tags=["a", "b"])]),
    "described": (
        container("SERVICE_NAME=nginx", "SERVICE_REGION=eu", "SERVICE_80_Zone=x", labels={"SERVICE_TIER": "front"}),
        [service("nginx", Meta={"region": "eu", "tier": "front", "zone": "x"})],
    ),
    "with an ID": (container("SERVICE_ID=own"), [service("nginx") | {"ID": "own"}]),
    "checked by HTTP": (
        container("SERVICE_CHECK_HTTP=/health", "SERVICE_CHECK_TIMEOUT=1s"),
        [
            service(
                "nginx",
                Meta={"check_http": "/health", "check_timeout": "1s"},
                Check={"HTTP": f"http://{ADDRESS}:32768/health", "Interval": "10s", "Timeout": "1s"},
            )
        ],
    ),
    "checked by TCP": (
        container("SERVICE_CHECK_TCP=1", "SERVICE_CHECK_INTERVAL=3s", "SERVICE_CHECK_INITIAL_STATUS=passing"),
        [
            service(
                "nginx",
                Meta={"check_tcp": "1", "check_interval": "3s", "check_initial_status": "passing"},
                Check={"TCP": f"{ADDRESS}:32768", "Interval": "3s", "Status": "passing"},
            )
        ],
    ),
    "checked by itself": (
        container("SERVICE_CHECK_TTL=30s"),
        [service("nginx", Meta={"check_ttl": "30s"}, Check={"TTL": "30s"})],
    ),
}


CROWD = 100
# Registrator publishes these at an address where nothing answers.
LEFT_OUT = {"without a network"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Running:
    """Registrator at work in a world of its own."""

    world: World
    process: subprocess.Popen[bytes]
    engine: str

    def wait_until(self, condition: Callable[[], bool], seconds: float = 10) -> None:
        """Wait until something holds."""
        end = time.monotonic() + scaled(seconds)
        while not condition():
            assert time.monotonic() < end, self.world.services
            time.sleep(0.02)


@pytest.fixture(params=["image", NATIVE])
def running(request: pytest.FixtureRequest, registrator: Path, tmp_path: Path) -> Iterator[Running]:
    """Give Registrator, started where an earlier one left a ghost and others have services of their own."""
    world = World()
    for identity in (f"{HOSTNAME}:ghost:80", f"{HOSTNAME}:own", "other:ghost:80"):
        world.services[identity] = {"ID": identity, "Name": "ghost"}
    with running_world(world, tmp_path) as (socket, consul), (tmp_path / "log").open("wb") as log:
        # With this option the package's own program publishes the same metadata as Registrator.
        options = "-env-meta all" if request.param == NATIVE else ""
        argv, variables = engine_command(
            request.param, registrator, tmp_path, socket=socket, consul=consul, options=options
        )
        process = subprocess.Popen(argv, env=variables, stdout=log, stderr=log)
        try:
            started = Running(world=world, process=process, engine=request.param)
            started.wait_until(lambda: f"{HOSTNAME}:ghost:80" not in world.services)
            yield started
        finally:
            process.kill()
            process.wait(timeout=10)


def told(world: World) -> list[dict[str, Any]]:
    """Return what was registered, without what says nothing."""
    return summary(list(world.services.values()))


def start(running: Running, one: dict[str, Any]) -> None:
    running.world.containers[one["Id"]] = one
    running.world.events.put({"status": "start", "id": one["Id"], "Action": "start"})


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_container_gets_the_services_of_registrator(running: Running, kind: str) -> None:
    one, expected = KINDS[kind]
    if running.engine == NATIVE and kind in LEFT_OUT:
        expected = []
    start(running, one)
    if expected:
        running.wait_until(lambda: len(told(running.world)) >= len(expected))
    else:
        time.sleep(scaled(1.5))
    assert told(running.world) == sorted(expected, key=lambda service: str(service["ID"]))
    del running.world.containers[one["Id"]]
    running.world.events.put({"status": "die", "id": one["Id"], "Action": "die"})
    running.wait_until(lambda: told(running.world) == [])


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Give a real Registrator all further kinds, and the package's own program two; tests/host has its others."""
    if "further" in metafunc.fixturenames:
        kinds = [(NATIVE, kind) for kind in ("-tags", "-ip")]
        kinds += [("image", kind) for kind in FURTHER if metafunc.config.getoption("registrator")]
        metafunc.parametrize(("engine", "further"), kinds)


def test_each_further_kind_of_container_gets_its_services(
    registrator: Path, tmp_path: Path, engine: str, further: str
) -> None:
    options, one, expected = FURTHER[further]
    world = World()
    # Both programs remove it when they have registered what runs.
    world.services[f"{HOSTNAME}:ghost:80"] = {"ID": f"{HOSTNAME}:ghost:80", "Name": "ghost"}
    world.containers[one["Id"]] = one
    with running_world(world, tmp_path) as (socket, consul), (tmp_path / "log").open("wb") as log:
        argv, variables = engine_command(engine, registrator, tmp_path, socket=socket, consul=consul, options=options)
        with subprocess.Popen(argv, env=variables, stdout=log, stderr=log) as process:
            try:
                started = Running(world=world, process=process, engine=engine)
                started.wait_until(lambda: bool(world.removed) and len(told(world)) >= len(expected))
            finally:
                process.kill()
    found = told(world)
    # Registrator also takes the key of a range for metadata of the ports outside it.
    found = summary(each | {"Meta": {k: v for k, v in each.get("Meta", {}).items() if "-" not in k}} for each in found)
    assert found == summary(expected)


@pytest.mark.parametrize("running", [NATIVE], indirect=True)
def test_an_engine_that_accepts_few_connections_at_once_loses_no_container(running: Running) -> None:
    """The socket of this Docker refuses a sixth connection that waits."""
    for number in range(CROWD):
        one = container() | {"Id": f"{number:064x}", "Name": f"/web-{number}"}
        running.world.containers[one["Id"]] = one
    running.wait_until(lambda: len(told(running.world)) == CROWD, 12)


def test_services_of_other_programs_stay_registered(running: Running) -> None:
    assert sorted(running.world.services) == sorted([f"{HOSTNAME}:own", "other:ghost:80"])


def test_a_missed_docker_event_is_repaired_at_the_next_resync(running: Running) -> None:
    """The package's own program compares every ten seconds."""
    one = container()
    running.world.containers[one["Id"]] = one
    running.wait_until(lambda: told(running.world) != [], 12)
    running.world.services.pop(f"{HOSTNAME}:web:80")
    running.wait_until(lambda: told(running.world) != [], 12)
    del running.world.containers[one["Id"]]
    running.wait_until(lambda: told(running.world) == [], 12)


@pytest.mark.parametrize("running", ["image"], indirect=True)
def test_the_registrar_ends_when_docker_does(running: Running) -> None:
    running.world.events.put(None)
    # The real one asks again a few times before it gives up, with growing pauses.
    for _ in range(20):
        running.world.events.put(None)
    assert running.process.wait(timeout=30) == 1


def test_switching_the_registrars_engine_leaves_no_gap(registrator: Path, tmp_path: Path) -> None:
    world, one = World(), container()
    world.containers[one["Id"]] = one
    with running_world(world, tmp_path) as (socket, consul), (tmp_path / "log").open("wb") as log:
        for engine in ("image", NATIVE, "image", NATIVE):
            changes = world.changes
            argv, variables = engine_command(engine, registrator, tmp_path, socket=socket, consul=consul)
            with subprocess.Popen(argv, env=variables, stdout=log, stderr=log) as process:
                end = time.monotonic() + scaled(10)
                while world.changes == changes and time.monotonic() < end:
                    time.sleep(0.02)
                process.kill()
            assert world.changes > changes, f"{engine} has registered the service again"
    assert list(world.services) == [f"{HOSTNAME}:web:80"]
    assert world.removed == []
