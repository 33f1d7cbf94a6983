"""Servers restart one at a time, under a lock whose session lasts for as long as they wait."""

import json
import time
from dataclasses import dataclass, field

import pytest

from host_program import restarts, state
from host_program.consul import api, quorum
from host_program.consul.config import agent_config
from host_program.consul.restarting import restart, restart_checks, rolling_restart, turn
from host_program.consul.restarting.turn import KEY
from host_program.settings import load_host
from host_program.system import systemd
from host_program.system.changes import Change
from host_program.system.output import Failure
from host_program.system.process import Done
from tests.host.layouts import UNIT, unit

OWN, SECOND, THIRD, FOURTH, FIFTH = (f"10.0.0.{number}:8300" for number in range(1, 6))
NEVER = 10_000
TRANSFER = "operator/raft/transfer-leader"


@dataclass
class Cluster:
    """Servers with a clock of their own; a session ends by its TTL, as in Consul. Each ``*_at`` ends a fault."""

    peers: tuple = (OWN, SECOND, THIRD)
    leader: str = SECOND
    is_server: bool = True
    holder: str = KEY
    has_rights: bool = True
    has_gossip: bool = True
    running: dict = field(default_factory=dict)
    free_at: float = 0
    elected_at: float = 0
    # Of the last server.
    up_at: float = 0
    voter_at: float = 0
    caught_up_at: float = 0
    # Of the own server, after its restart.
    back_at: float = 0
    knows_tokens_at: float = 0

    def __post_init__(self):
        self.now, self.expires, self.owner, self.nodes, self.restarts = 0.0, {}, "", [], []

    def sleep(self, seconds):
        """Let time pass, faster than asked."""
        self.now += seconds * 2

    def fetch(self, _, path, *, content=b"", **__):
        """Answer as the agent."""
        if not (self.has_rights and self.has_gossip) and not path.startswith(("agent", "status")):
            unforwarded = 500, b"Raft leader not found in server lookup mapping"
            return unforwarded if self.has_rights else (403, b"Permission denied")
        if self.restarts and self.now < self.knows_tokens_at:
            return 403, b"ACL not found"
        name, _, session = path.replace("?acquire=", "/").rpartition("/")
        is_valid = self.expires.get(session, -1) >= self.now
        if path == "session/create":
            session, wish = f"{len(self.expires):08}-0000-0000-0000-000000000000", json.loads(content)
            self.ttl = int(wish["TTL"][:-1])
            self.expires[session] = self.now + self.ttl
            self.nodes.append(wish.get("Node"))
            return 200, json.dumps({"ID": session}).encode()
        if name in {"session/renew", "session/destroy"} and is_valid:
            self.expires[session] = self.now + self.ttl if name == "session/renew" else -1
            return 200, b"true"
        if name == f"kv/{KEY}":
            self.owner = session if is_valid and self.now >= self.free_at else ""
            return (200, json.dumps(bool(self.owner)).encode()) if is_valid else (500, b"invalid session")
        if path == TRANSFER:
            self.leader = SECOND
        answers = self.answers()
        return (200, json.dumps(answers[path]).encode()) if path in answers else (404, b"")

    def answers(self):
        """Return what the agent answers to a GET; autopilot calls every server alive and healthy."""
        member = {"Addr": "10.0.0.1", "Tags": {"role": "consul" if self.is_server else "node", "port": "8300"}}
        servers = [
            {"Name": each, "Address": each, "SerfStatus": "alive", "Healthy": True, "Voter": True, "LastIndex": 7}
            for each in self.peers
        ]
        if servers:
            servers[-1].update(Voter=self.now >= self.voter_at, LastIndex=7 if self.now >= self.caught_up_at else 6)
            servers[0].update(Voter=not self.restarts or self.now >= self.back_at)
        return {
            "agent/self": {"Config": {"Server": self.is_server}, "Member": member, **self.running},
            "status/peers": self.peers,
            "status/leader": self.leader if self.now >= self.elected_at else "",
            "operator/autopilot/health": {"Healthy": True, "FailureTolerance": 1, "Servers": servers},
            f"kv/{KEY}": [{"Session": "other", "Value": None, "ModifyIndex": 7}],
            "session/info/other": [{"Name": self.holder}] if self.now < self.free_at else [],
        }

    def run(self, *_):
        """Note when systemd is asked for the restart, and whether the lock is held then."""
        self.restarts.append((self.now, self.expires.get(self.owner, -1) >= self.now))
        return Done(0, "", "")


@pytest.fixture
def start(host, monkeypatch):
    """Give a function that makes a cluster whose own server has these lines in its configuration."""

    def make(site="", **faults):
        made = Cluster(**faults)
        (host.root / state.RUN[1:]).mkdir(parents=True)
        host.write(UNIT, unit("consul agent -config-dir=/etc/consul.d"))
        host.write("etc/consul.d/site.hcl", site)
        monkeypatch.setattr(api, "fetch", made.fetch)
        monkeypatch.setattr(time, "sleep", made.sleep)
        monkeypatch.setattr(time, "monotonic", lambda: made.now)
        monkeypatch.setattr(time, "time", lambda: made.now + turn.SLOT_SECONDS)
        monkeypatch.setattr(quorum, "is_listening", lambda each: each != made.peers[-1] or made.now >= made.up_at)
        monkeypatch.setattr(rolling_restart, "run", made.run)
        monkeypatch.setattr(systemd, "request_restart", made.run)
        monkeypatch.setattr(restart_checks, "require_safe", lambda *_: None)
        monkeypatch.setattr(systemd, "has_job", lambda _: False)
        monkeypatch.setattr(restart, "timeout_factor", lambda: 1)
        monkeypatch.setattr(turn, "timeout_factor", lambda: 1)
        return made

    return make


def upgrade(host):
    rolling_restart.after_upgrade(load_host(str(host.root)))


def apply(host, cluster):
    loaded = load_host(str(host.root))
    restart._restart(loaded, agent_config.read(loaded), Change("consul", "restart consul", cluster.run))


@pytest.mark.parametrize("awaited", ["free_at", "elected_at", "up_at", "voter_at", "caught_up_at"])
def test_an_upgrade_waits_longer_than_the_ttl_and_restarts_with_the_lock(host, start, awaited):
    cluster = start(**{awaited: 100})
    upgrade(host)
    assert cluster.restarts == [(100, True)]
    assert list(cluster.expires.values()) == [-1], "one session, which is destroyed"
    assert not (host.root / state.CONSUL_RESTART[1:]).exists()


def test_a_server_that_only_raft_reaches_is_restarted_without_the_lock_unless_another_is_down(host, start):
    cluster = start(has_gossip=False, up_at=20)
    apply(host, cluster)
    assert cluster.restarts == [(20, False)]


def test_the_lock_is_released_although_the_restarted_agent_refuses_its_token_at_first(host, start):
    cluster = start(knows_tokens_at=5)
    upgrade(host)
    assert list(cluster.expires.values()) == [-1]


def test_an_agent_that_has_started_with_the_new_files_meanwhile_is_not_restarted(host, start):
    cluster = start()
    loaded = load_host(str(host.root))
    restarts.record(loaded, restarts.consul(loaded))
    upgrade(host)
    assert cluster.restarts == []


def test_the_leader_hands_over_and_keeps_the_lock_until_it_votes_again(host, start):
    cluster = start(leader=OWN, back_at=50)
    upgrade(host)
    assert (cluster.leader, cluster.restarts, cluster.now) == (SECOND, [(0, True)], 50)
    assert cluster.nodes == [SECOND], "the removal of the own node does not end the session"


@pytest.mark.parametrize(
    ("faults", "text"),
    [
        ({"free_at": NEVER}, "another server of the cluster is being restarted; consul-docker-host apply"),
        ({"free_at": NEVER, "holder": "mine\x1b[2J"}, 'is held by the session "mine [2J", which does not restart a'),
        ({"has_rights": False}, "lock for restarts; consul-docker-host set MANAGEMENT_TOKEN_FILE=FILE"),
        ({"peers": (OWN, SECOND)}, "it has only 2 servers; consul-docker-host apply"),
        ({"peers": (OWN, SECOND, THIRD, FOURTH, FIFTH), "up_at": NEVER}, f"the server {FIFTH} is down"),
    ],
)
def test_an_upgrade_notes_what_prevents_the_restart(host, start, monkeypatch, faults, text):
    cluster = start(**faults)
    monkeypatch.setattr(rolling_restart, "WAIT_SECONDS", 5)
    upgrade(host)
    assert cluster.restarts == []
    assert text in host.read(state.CONSUL_RESTART[1:])


def test_a_server_that_is_restarted_while_it_waits_is_not_restarted_again(host, start, monkeypatch):
    cluster = start(free_at=NEVER)
    monkeypatch.setattr(time, "sleep", lambda _: host.write(state.CONSUL_STARTED[1:], ""))
    upgrade(host)
    assert cluster.restarts == []
    assert (host.root / state.CONSUL_STARTED[1:]).exists(), "it has waited"
    assert not (host.root / state.CONSUL_RESTART[1:]).exists()


@pytest.mark.parametrize(("has_auto_encrypt", "moment"), [(True, 100), (False, 0)])
def test_a_client_is_killed_only_if_it_can_start(host, start, has_auto_encrypt, moment):
    cluster = start(is_server=False, elected_at=100, running={"DebugConfig": {"AutoEncryptTLS": has_auto_encrypt}})
    upgrade(host)
    assert cluster.restarts[0] == (moment, False)


PLAIN = {
    "Stats": {"serf_lan": {"encrypted": "false"}},
    "DebugConfig": {"ACLsEnabled": False, "TLS": {"InternalRPC": {"VerifyIncoming": False}}},
}


@pytest.mark.parametrize(
    ("site", "faults", "expected"),
    [
        ("", {"running": PLAIN}, (0, True)),
        ("", {"free_at": 200}, (200, True)),
        ("", {"up_at": 30}, (30, True)),
        ("", {"elected_at": 10}, (10, True)),
        ("", {"peers": (OWN, SECOND, THIRD, FOURTH, FIFTH), "up_at": NEVER}, (0, True)),
        # There is no quorum to keep.
        ("", {"is_server": False, "elected_at": NEVER}, (0, False)),
        ("", {"peers": (OWN,)}, (0, False)),
        ("", {"peers": (OWN, SECOND)}, (0, False)),
        ("bootstrap_expect = 3", {"peers": (), "elected_at": NEVER}, (0, False)),
        ("bootstrap_expect = 3", {"peers": (OWN, SECOND), "elected_at": NEVER, "up_at": NEVER}, (0, False)),
        ("", {"elected_at": NEVER}, (turn.ELECTION_SECONDS, False)),
        ('encrypt = "key"', {"running": PLAIN, "up_at": NEVER}, (0, False)),
        ("verify_incoming = true", {"running": PLAIN, "up_at": NEVER}, (0, False)),
        # Without the lock, the first of three servers waits for the slots of the two others.
        ("", {"has_rights": False}, (2 * turn.SLOT_SECONDS, False)),
        ("acl { enabled = true }", {"running": PLAIN}, (2 * turn.SLOT_SECONDS, False)),
    ],
)
def test_apply_waits_only_while_there_is_a_quorum_to_keep(host, start, site, faults, expected):
    cluster = start(site, **faults)
    apply(host, cluster)
    assert cluster.restarts == [expected]


@pytest.mark.parametrize(
    ("site", "faults", "reason"),
    [
        ("", {"up_at": NEVER}, f"the server {THIRD} is down"),
        ("", {"up_at": NEVER, "has_rights": False}, f"the server {THIRD} is down"),
        ("bootstrap_expect = 3", {"peers": (OWN, SECOND)}, "it has only 2 servers"),
        ("", {"caught_up_at": NEVER}, "not all voters with the latest writes"),
    ],
)
def test_apply_refuses_to_cost_the_quorum(host, start, site, faults, reason):
    cluster = start(site, **faults)
    with pytest.raises(Failure, match=f"{reason}; .*: systemctl restart consul.service$"):
        apply(host, cluster)
    assert (cluster.restarts, cluster.now) == ([], restart.UNSAFE_SECONDS + 1)
    assert set(cluster.expires.values()) <= {-1}


def test_slow_requests_do_not_count_as_time_without_a_leader(host, start):
    cluster, loaded = start(elected_at=NEVER), load_host(str(host.root))
    own = turn.Turn(loaded, agent_config.read(loaded), is_attended=True)
    cluster.now += 2 * turn.ELECTION_SECONDS
    assert own.why_wait() == turn.NO_LEADER
