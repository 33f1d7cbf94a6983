"""A service without `logging` gets a limit with its next containers, and is never replaced for it."""

import json

import pytest

from tests.host.applications.kit import COPY

LIMIT = {"driver": "json-file", "options": {"max-size": "10m", "max-file": "3"}}
DB = {"db": {"image": "db:1"}}
DAEMON, DROP_IN = "etc/docker/daemon.json", "etc/systemd/system/docker.service.d/logs.conf"


def limits(host):
    services = json.loads(host.read(f"{COPY}/shop.override.json"))["services"]
    return {name: each["logging"] for name, each in services.items() if "logging" in each}


@pytest.mark.parametrize(
    ("driver", "file", "text", "expected"),
    [
        ("json-file", DAEMON, '{"log-opts": {"tag": "a"}}', {"web": LIMIT}),
        ("json-file", DAEMON, "{", {"web": LIMIT}),
        ("json-file", DROP_IN, "#ExecStart=dockerd --log-opt max-size=1g", {"web": LIMIT}),
        ("json-file", DAEMON, '{"log-opts": {"max-size": "1g"}}', {}),
        ("json-file", DROP_IN, "ExecStart=dockerd --log-opt max-size=1g", {}),
        ("json-file", DROP_IN, 'ExecStart=dockerd --log-opt="max-size=1g"', {}),
        ("journald", DAEMON, "{}", {}),
    ],
)
def test_the_settings_of_the_daemon_and_of_the_service_take_precedence(
    host, docker, release, driver, file, text, expected
):
    docker.log_driver = driver
    host.write(file, text)
    release(others={"db": {"image": "db:1", "logging": {"driver": "local"}}})
    assert limits(host) == expected


def test_the_limit_comes_and_goes_only_with_a_replacement(host, docker, release):
    host.write(DAEMON, '{"log-opts": {"max-size": "1g"}}')
    release(others=DB)
    host.write(DAEMON, "{}")
    release(others=DB)
    assert (limits(host), docker.events) == ({}, ["undrain"])
    release("web:2", others=DB)
    assert (limits(host), docker.events) == ({"web": LIMIT}, ["pull web:2", "drain web", "create web", "undrain"])
    docker.log_driver = "journald"
    release("web:2", others=DB)
    assert (limits(host), docker.events) == ({"web": LIMIT}, ["undrain"])
    release("web:1", others=DB)
    assert limits(host) == {}


def test_a_container_that_somebody_has_removed_returns_with_the_limit(host, docker, release):
    docker.log_driver = "journald"
    release(others=DB)
    docker.log_driver = "json-file"
    del docker.containers["shop-db-1"]
    release(others=DB)
    assert (limits(host), docker.events) == ({"db": LIMIT}, ["create db", "undrain"])


@pytest.mark.parametrize(("version", "more"), [("2.26.1-4", {"client"}), ("2.29.4", set()), ("5.5.0", set())])
def test_the_services_that_compose_replaces_with_another_get_the_limit(host, docker, release, version, more):
    client = {"image": "db:1", "depends_on": {"web": {}}}
    others = DB | {"client": client, "sidecar": client | {"network_mode": "service:web"}}
    others |= {"backup": client | {"volumes_from": ["web:ro"]}}
    docker.log_driver, docker.compose_version = "journald", version
    release(others=others)
    docker.log_driver = "json-file"
    release("web:2", others=others)
    assert limits(host).keys() == {"web", "sidecar", "backup", *more}
