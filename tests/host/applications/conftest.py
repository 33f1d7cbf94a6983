"""A fake Docker, and releases of an application on it."""

import json

import pytest

from host_program.applications import unit
from tests.host.applications.fake_docker import FakeDocker
from tests.host.applications.kit import ship


@pytest.fixture
def docker(host, monkeypatch):
    fake = FakeDocker(monkeypatch, host.root)
    fake.registry = {f"web:{number}": f"sha256:{number}" for number in range(1, 6)} | {"db:1": "sha256:db"}
    (host.root / "run/consul-docker-host/applications").mkdir(parents=True, exist_ok=True)
    yield fake
    assert fake.unknown == []


@pytest.fixture
def release(host, docker):
    """Give a function that ships a version, and runs the unit; it returns the application."""

    def start(image="web:1", files=None, *, name="shop", others=None, top=None, **web):
        services = {"web": {"image": image, **web}, **(others or {})}
        text = json.dumps({"services": services, "volumes": {"rows": {}}, **(top or {})})
        application = ship(host, {"compose.yaml": text, **(files or {})}, name)
        docker.events.clear()
        unit.start(application)
        return application

    return start
