"""When the registrar publishes a port at which its container does not listen yet."""

import socket
import time
from datetime import UTC, datetime
from functools import partial

import pytest

from host_program.consul.api import Answer
from host_program.containers.registrar import engine, readiness
from host_program.containers.registrar.contract import CLOSED
from host_program.containers.registrar.engine import Event, Listed
from host_program.containers.registrar.main import Registrar, left_out
from host_program.settings import load_host
from tests.host.containers.test_registrar import WEB, Agent, container

OTHER = {"ID": "other:web:80", "Address": "10.0.0.2", "Meta": {"docker-container": "fedcba987654"}}
HEALTHY = [{"Service": OTHER, "Checks": [{"Status": "passing"}, {"Status": "warning"}]}]
WAITS = "web waits: the container does not listen at its published port 80, and another instance serves"


class World(Agent):
    """One container with its sockets, the agent, and the cluster's instances of the service."""

    def __init__(self, host, monkeypatch):
        super().__init__(monkeypatch)
        self.host, self.patch, self.cluster, self.asked = host, monkeypatch, Answer(200, HEALTHY), []
        monkeypatch.setattr(engine, "running", lambda _: {"web": Listed("web", "line")})
        monkeypatch.setattr(engine, "inspect", lambda _, names: dict.fromkeys(names, self.container))
        self.start()

    def ask(self, host, path, **options):
        """Answer for the servers too."""
        if path.startswith("agent/"):
            return super().ask(host, path, **options)
        self.asked.append(path)
        return self.cluster

    def start(self, **options):
        """Start the container; nothing listens in it."""
        self.container = container(**{"SERVICE_NAME": "web", **options})
        self.container["State"] |= {"Pid": 7, "StartedAt": datetime.fromtimestamp(time.time(), UTC).isoformat()}
        self.listen()

    def listen(self, *places):
        """Write the kernel's tables."""
        rows = [f"0: {socket.inet_aton(at)[::-1].hex()}:{port:04X} 0:0 0A 0 0 0 0 0 0\n" for at, port in places]
        folder = self.host.root / "proc/7/net"
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "tcp").write_text("".join(["heading\n", *rows]))
        (folder / "sockstat").write_text(f"sockets: used 3\nTCP: inuse {len(rows)} orphan 0\n")

    def registrar(self, settings=""):
        """Let a program that has just started look once."""
        self.host.configure(f"HOST_IP=10.0.0.1\n{settings}\n")
        registrar = Registrar(load_host(str(self.host.root)))
        registrar.look({}, is_everything=True)
        registrar.correct()
        return registrar

    def poll(self, registrar, after=0):
        """Let some seconds pass, and do what the registrar's loop does without an event; return what it looked at."""
        for clock in ("time", "monotonic"):
            self.patch.setattr(time, clock, partial(lambda former: former() + after, getattr(time, clock)))
        hints = registrar.waiting()
        registrar.look(hints, is_everything=False)
        registrar.correct()
        return list(hints)

    @property
    def marks(self):
        """For each registered service, whether it says that its container does not listen."""
        return [CLOSED in each["Meta"] for each in self.services.values()]


@pytest.fixture
def world(host, monkeypatch):
    return World(host, monkeypatch)


def test_a_port_waits_until_its_container_listens_and_then_stays(world):
    registrar = world.registrar()
    assert (world.services, left_out(registrar.seen)) == ({}, [("web", WAITS)])
    assert (registrar.pause(), world.poll(registrar)) == (0.1, [])
    world.listen(("0.0.0.0", 80))  # noqa: S104 - a row of a table
    assert (world.poll(registrar), world.marks, left_out(registrar.seen)) == (["web"], [False], [])
    assert registrar.pause() == 10
    world.listen()
    world.registrar()
    assert (world.marks, world.removed) == ([False], [])


def test_a_listener_on_the_loopback_does_not_count(world):
    world.listen(("127.0.0.1", 80))
    ((_, reason),) = left_out(world.registrar().seen)
    assert "listens at port 80 only on its loopback address 127.0.0.1, not on 0.0.0.0" in reason
    assert world.services == {}


def test_each_port_waits_for_itself(world):
    world.start(ports={**WEB, "81/tcp": WEB["80/tcp"], "53/udp": WEB["80/tcp"]})
    world.listen(("172.17.0.2", 81))
    world.registrar()
    assert sorted(each["Name"] for each in world.services.values()) == ["web-53", "web-81"]


@pytest.mark.parametrize(
    "cluster",
    [
        Answer(200, []),
        Answer(403, None),
        Answer(200, [{"Service": OTHER, "Checks": [{"Status": "passing"}, {"Status": "critical"}]}]),
        Answer(200, [{"Service": OTHER | {"Meta": {CLOSED: "true"}}, "Checks": []}]),
        Answer(200, [{"Service": OTHER | {"ID": "web", "Address": "10.0.0.1"}, "Checks": []}]),
        Answer(200, [{"Service": OTHER | {"Meta": {"docker-container": "0123456789ab"}}, "Checks": []}]),
    ],
    ids=["none", "refused", "critical", "not listening", "its predecessor", "itself"],
)
def test_without_another_instance_that_serves_it_is_published_at_once(world, cluster):
    world.start(SERVICE_ID="web")
    world.cluster = cluster
    world.registrar()
    assert world.marks == [False]


@pytest.mark.parametrize("answer", [Answer(0, None), Answer(500, None)])
def test_a_boot_waits_for_the_cluster_to_say_whether_another_instance_serves(world, answer):
    world.cluster = answer
    registrar = world.registrar()
    assert world.services == {}
    world.cluster = Answer(200, [])
    world.poll(registrar, after=readiness.AGAIN)
    assert world.marks == [False]


@pytest.mark.parametrize(
    ("labels", "settings"),
    [
        ({"SERVICE_CHECK_TCP": "true"}, ""),
        ({}, "REGISTRATOR_OPTIONS=-wait-for-port=false"),
        ({}, "REGISTRATOR_ENGINE=image"),
    ],
)
def test_a_check_of_its_own_or_the_option_publishes_at_once(world, labels, settings):
    world.start(**labels)
    world.registrar(settings)
    assert (world.marks, world.asked) == ([False], [])


def test_a_restart_between_two_polls_is_noticed(world):
    world.listen(("172.17.0.2", 80))
    registrar = world.registrar()
    world.start()
    registrar.look({"web": Event("web", "start")}, is_everything=False)
    registrar.correct()
    assert (len(world.removed), world.services) == (1, {})


def test_a_container_that_ends_while_it_waits_never_appears(world):
    registrar = world.registrar()
    (world.host.root / "proc/7/net/sockstat").unlink()
    assert (world.poll(registrar), world.services) == (["web"], {})


def test_a_first_instance_that_does_not_listen_says_so_until_it_does(world):
    world.cluster = Answer(200, [])
    registrar = world.registrar()
    world.poll(registrar, after=readiness.GRACE_SECONDS)
    assert (world.marks, registrar.count().corrected) == ([True], 1)
    world.listen(("172.17.0.2", 80))
    world.poll(registrar)
    assert (world.marks, world.poll(registrar, after=3600)) == ([False], [])


def test_an_unused_port_is_not_polled_for_ever(world):
    world.cluster = Answer(200, [])
    registrar = world.registrar()
    world.poll(registrar, after=readiness.START_SECONDS)
    assert (world.marks, round(registrar.pause())) == ([True], 10)


def test_a_burst_of_new_names_asks_the_cluster_once(world, monkeypatch):
    names = [f"web-{number}" for number in range(20)]
    containers = {
        name: container(SERVICE_NAME=name) | {"Name": name, "State": world.container["State"]} for name in names
    }
    monkeypatch.setattr(engine, "running", lambda _: {name: Listed(name, "line") for name in names})
    monkeypatch.setattr(engine, "inspect", lambda *_: containers)
    world.cluster = Answer(200, {"consul": [], "Web-3": []})
    world.registrar()
    assert (len(world.services), world.asked) == (20, ["catalog/services", "health/service/web-3"])
