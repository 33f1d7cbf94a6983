"""Registrator's image may hear no more events: who notices, and what is done about it."""

import json
import os
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from host_program.containers.registrar import engine, image
from host_program.health.probes.published import Published, probe_published
from host_program.settings import load_host
from tests.host.conftest import SCRIPTS, FakeHost
from tests.support.programs.registrator import World, running_world

pytestmark = pytest.mark.slow

OLD, NEW = 3600.0, 1.0


def container(name: str, age: float, port: int = 0) -> dict[str, Any]:
    """Return what Docker tells of a container that has run for so many seconds, and publishes port 80 if ``port``."""
    started = datetime.fromtimestamp(time.time() - age, tz=UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    return {
        "Id": name,
        "Name": f"/{name}",
        "Config": {"Image": "site", "Env": [], "Labels": {}},
        "State": {"Running": True, "StartedAt": started},
        "HostConfig": {"NetworkMode": "bridge"},
        "NetworkSettings": {"Ports": {"80/tcp": [{"HostIp": "", "HostPort": str(port)}]} if port else {}},
    }


@pytest.fixture
def world(host: FakeHost, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    """Give a Docker and a Consul on a host with Registrator's image."""
    made = World()
    with running_world(made, tmp_path) as (socket, consul):
        address, _, port = consul.partition(":")
        file = host.root / SCRIPTS / "defaults.json"
        file.write_text(json.dumps(json.loads(file.read_text()) | {"address": address, "http_port": int(port)}))
        host.configure("REGISTRATOR_ENGINE=image\nHOST_IP=10.0.0.5\n")
        monkeypatch.setattr(engine, "find_socket", lambda _: str(socket))
        monkeypatch.setattr(engine, "is_stopped", lambda _: False)
        yield made


def run(world: World, *containers: dict[str, Any]) -> None:
    """Let these containers run, and no others."""
    world.containers = {str(each["Id"]): each for each in containers}


@pytest.mark.parametrize(
    ("own_age", "age", "port", "missed"),
    [(OLD, OLD, 8080, ("web",)), (OLD, NEW, 8080, ()), (NEW, OLD, 8080, ()), (OLD, OLD, 0, ())],
    ids=["long ago", "just started", "after Registrator's start", "nothing published"],
)
def test_what_it_should_have_registered_is_named(
    host: FakeHost, world: World, own_age: float, age: float, port: int, missed: tuple[str, ...]
) -> None:
    run(world, container("consul-docker-host-registrator", own_age), container("web", age, port))
    found = probe_published(load_host(str(host.root)))
    assert found is not None
    assert found.missed == missed


def test_what_is_in_consul_was_heard_of(host: FakeHost, world: World) -> None:
    run(world, container("consul-docker-host-registrator", OLD), container("web", OLD, 8080))
    ident = f"{os.uname().nodename}:web:80"
    world.services[ident] = {"ID": ident, "Name": "site", "Address": "10.0.0.5", "Port": 8080, "Tags": [], "Meta": {}}
    assert probe_published(load_host(str(host.root))) == Published()


def test_it_is_restarted_once_for_the_same_containers(
    host: FakeHost, world: World, capsys: pytest.CaptureFixture[str]
) -> None:
    loaded = load_host(str(host.root))
    (host.root / "run/consul-docker-host").mkdir(parents=True, exist_ok=True)
    own, web, db = container("consul-docker-host-registrator", OLD), container("web", OLD, 1), container("db", OLD, 2)
    run(world, own, web)
    assert [image.decide(loaded, []) for _ in range(2)] == [0, 1]
    assert capsys.readouterr().out == "Registrator is restarted, because it has not registered: web\n"
    run(world, own, web, db)
    assert image.decide(loaded, []) == 0
    world.containers.clear()
    assert image.decide(loaded, []) == 1


def test_a_silent_docker_proves_nothing(host: FakeHost, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    host.configure("REGISTRATOR_ENGINE=image\nHOST_IP=10.0.0.5\n")
    monkeypatch.setattr(engine, "find_socket", lambda _: str(tmp_path / "nothing"))
    monkeypatch.setattr(engine, "is_stopped", lambda _: False)
    loaded = load_host(str(host.root))
    assert probe_published(loaded) is None
    assert image.decide(loaded, []) == 1
