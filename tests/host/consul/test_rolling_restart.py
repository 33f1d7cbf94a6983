"""Servers restart one at a time, under a lock whose session lasts for as long as they wait."""

import json
import time

import pytest

from host_program import state
from host_program.consul import api, rolling_restart
from host_program.consul.rolling_restart import KEY
from host_program.settings import load_host
from host_program.system.process import Done


class Cluster:
    """Three servers with a clock of their own; a session ends by its TTL, as in Consul."""

    def __init__(self):
        self.now, self.free_at, self.healthy_at, self.holder = 0.0, 0.0, 0.0, KEY
        self.expires, self.owner, self.restarts = {}, "", []

    def sleep(self, seconds):
        """Let time pass, faster than asked."""
        self.now += seconds * 10

    def fetch(self, _, path, *, content=b"", **__):
        """Answer as the agent."""
        name, _, session = path.replace("?acquire=", "/").rpartition("/")
        is_valid = self.expires.get(session, -1) >= self.now
        if path == "session/create":
            session = f"{len(self.expires):08}-0000-0000-0000-000000000000"
            self.ttl = int(json.loads(content)["TTL"][:-1])
            self.expires[session] = self.now + self.ttl
            return 200, json.dumps({"ID": session}).encode()
        if name in {"session/renew", "session/destroy"} and is_valid:
            self.expires[session] = self.now + self.ttl if name == "session/renew" else -1
            return 200, b"true"
        if name == f"kv/{KEY}":
            self.owner = session if is_valid and self.now >= self.free_at else ""
            return (200, json.dumps(bool(self.owner)).encode()) if is_valid else (500, b"invalid session")
        answers = {
            "agent/self": {"Config": {"Server": True}},
            "status/peers": ["a", "b", "c"],
            "operator/autopilot/health": {"Healthy": self.now >= self.healthy_at, "FailureTolerance": 1},
            f"kv/{KEY}": [{"Session": "other", "Value": None}],
            "session/info/other": [{"Name": self.holder}],
        }
        return (200, json.dumps(answers[path]).encode()) if path in answers else (404, b"")

    def run(self, *_):
        """Note when systemd is asked for the restart, and whether the lock is held then."""
        self.restarts.append((self.now, self.expires.get(self.owner, -1) >= self.now))
        return Done(0, "", "")


@pytest.fixture
def cluster(host, monkeypatch):
    made = Cluster()
    (host.root / state.RUN[1:]).mkdir(parents=True)
    monkeypatch.setattr(api, "fetch", made.fetch)
    monkeypatch.setattr(time, "sleep", made.sleep)
    monkeypatch.setattr(time, "monotonic", lambda: made.now)
    monkeypatch.setattr(rolling_restart, "run", made.run)
    monkeypatch.setattr(rolling_restart.restart, "has_job", lambda _: False)
    return made


@pytest.mark.parametrize("awaited", ["free_at", "healthy_at"])
def test_a_server_that_waits_longer_than_the_ttl_restarts_with_the_lock(host, cluster, awaited):
    setattr(cluster, awaited, 600)
    rolling_restart.after_upgrade(load_host(str(host.root)))
    assert cluster.restarts == [(600, True)]
    assert list(cluster.expires.values()) == [-1], "one session, which is destroyed"


@pytest.mark.parametrize(
    ("session", "text"),
    [
        (KEY, "another server of the cluster is being restarted"),
        ("mine\x1b[2J", 'is held by the session "mine [2J", which does not restart a server'),
    ],
)
def test_whoever_holds_the_lock_is_named(host, cluster, session, text):
    cluster.free_at, cluster.holder = 10_000, session
    rolling_restart.after_upgrade(load_host(str(host.root)))
    assert cluster.restarts == []
    assert text in host.read(state.CONSUL_RESTART[1:])


def test_a_server_that_is_restarted_while_it_waits_is_not_restarted_again(host, cluster, monkeypatch):
    cluster.free_at = 10_000
    monkeypatch.setattr(time, "sleep", lambda _: host.write(state.CONSUL_STARTED[1:], ""))
    rolling_restart.after_upgrade(load_host(str(host.root)))
    assert cluster.restarts == []
    assert (host.root / state.CONSUL_STARTED[1:]).exists(), "it has waited"
    assert not (host.root / state.CONSUL_RESTART[1:]).exists()
