"""When the watch notes an outage, and when the upkeep restarts a client or lets it bypass its cache."""

import itertools
import os
import time
from pathlib import Path

import pytest

from host_program import state
from host_program.cluster import reconnect, store
from host_program.consul.outage import cache, lookout, servers
from host_program.consul.rendering import autojoin, render
from host_program.consul.restarting import restart_checks
from host_program.settings import FILE, membership
from host_program.system import systemd
from host_program.system.output import Failure
from host_program.system.process import Done
from tests.host.cluster.member_kit import as_member, new_host, rendering, write

LEADER, CLOUD = "192.0.2.2", "provider=aws tag_key=consul tag_value=server"


class World:
    """An agent, its servers and systemd, which record what they are asked to do."""

    def __init__(self, host, patch):
        self.host, self.now, self.started, self.active = host, 1000.0, 1.0, "active"
        self.leader, self.reachable, self.cloud, self.mistake, self.is_gossip_open = None, [], [], "", True
        self.actions, self.strange = [], []
        # The leader that the agent has after a join; empty if that does not help, None if it refuses to join.
        self.after_join = None
        patch.setattr(time, "monotonic", lambda: self.now)
        patch.setattr(time, "sleep", self._sleep)
        patch.setattr(systemd, "show", self._show)
        patch.setattr(systemd, "request_restart", self._restart)
        patch.setattr(systemd, "has_job", lambda _: False)
        patch.setattr(lookout, "leader", lambda _: self.leader)
        patch.setattr(lookout, "run", lambda *_: self.actions.append("upkeep"))
        patch.setattr(cache, "reload", lambda _: self.actions.append("reload"))
        patch.setattr(reconnect, "join_server", self._join)
        patch.setattr(servers, "probe", self._probe)
        patch.setattr(servers, "accepts_gossip", lambda *_: self.is_gossip_open)
        patch.setattr(autojoin, "ask_again", lambda _, entries: self.cloud if CLOUD in entries else [])
        patch.setattr(restart_checks, "require_safe", self._validate)

    def _join(self, _host, _config, address):
        if self.after_join is None:
            return False
        self.actions.append(f"join {address}")
        self.leader = self.after_join or None
        return True

    def _probe(self, _, address):
        return servers.Reply(address in self.reachable, "the moon is down" if address in self.strange else "")

    def _sleep(self, seconds):
        self.now += seconds

    def _show(self, name, *others):
        sub = "running" if self.active == "active" else "dead"
        agent = systemd.Unit(name, "loaded", self.active, sub, since=int(self.started * 1e6))
        return {name: agent, **{each: systemd.Unit(each, "loaded", "inactive") for each in others}}

    def _restart(self, _):
        self.actions.append("restart")
        self.started = self.now
        return Done(0, "", "")

    def _validate(self, *_):
        if self.mistake:
            raise Failure(self.mistake)

    def upkeep(self):
        """Return the actions of one run during an outage."""
        self.actions = []
        Path(self.host.path(state.CONSUL_OUTAGE)).touch()
        reconnect.run(self.host)
        return self.actions

    def polls(self, *answers):
        """Return the actions of the watch while the agent gives these answers."""
        self.actions, watching = [], lookout.Lookout(self.host)
        for answer in answers:
            self.leader = answer
            watching.poll()
        return self.actions


@pytest.fixture
def world(rendered, tmp_path, monkeypatch):
    host = as_member(new_host(rendered, tmp_path), "client")
    rendering(host)
    monkeypatch.setattr(reconnect, "RUN_SECONDS", 100.0)
    return World(host, monkeypatch)


def test_an_election_or_one_failed_poll_is_no_outage(world):
    assert world.polls(LEADER, "", "", "", None, LEADER, None) == []
    assert world.polls(None, None) == ["upkeep"]
    assert state.CONSUL_OUTAGE.exists(world.host)


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (state.EXISTING_CONSUL, ""),
        (FILE, f"ROLE=server\nRETRY_JOIN={LEADER}\nOPEN_GOSSIP=yes\n"),
        ("/etc/consul.d/a.hcl", "server = true"),
    ],
)
def test_a_server_or_a_pre_existing_consul_is_left_alone(world, rendered, tmp_path, path, text):
    host = new_host(rendered, tmp_path / "by-hand", f"RETRY_JOIN={LEADER}\nOPEN_GOSSIP=yes\n")
    world.host, world.reachable = write(host, path, text), [LEADER]
    rendering(world.host)
    assert world.upkeep() == []


def test_a_host_without_servers_is_not_polled(world, rendered, tmp_path):
    world.host = new_host(rendered, tmp_path / "alone")
    assert world.polls(None, None, None) == []


@pytest.mark.parametrize("active", ["inactive", "failed"])
def test_a_stopped_consul_is_left_alone(world, active):
    world.active, world.reachable, begin = active, [LEADER], world.now
    assert world.polls(None, None, None) == []
    assert (world.upkeep(), world.now) == ([], begin)


def test_nothing_is_restarted_without_a_leader(world):
    assert world.upkeep() == []
    assert state.CONSUL_OUTAGE.exists(world.host), "the watch starts the next run"


def test_each_return_of_a_leader_gets_one_restart(world):
    world.reachable = [LEADER]
    assert world.upkeep() == ["restart"]
    assert world.started - 1000 <= reconnect.GRACE[1]
    assert store.read(world.host, membership.SERVERS).split() == [LEADER, "192.0.2.1"]
    assert world.upkeep() == []
    world.reachable = []
    assert world.upkeep() == []
    world.reachable = [LEADER]
    assert world.upkeep() == ["restart"]


def test_a_client_joins_a_server_with_a_leader_and_needs_no_restart(world):
    world.reachable, world.after_join = [LEADER], LEADER
    assert world.upkeep() == [f"join {LEADER}", "reload"]
    assert world.now - 1000 < 0.5
    assert cache.is_bypassed(world.host)
    assert not state.CONSUL_OUTAGE.exists(world.host)


def test_a_join_that_does_not_help_is_tried_once_before_the_restart(world):
    world.reachable, world.after_join = [LEADER], ""
    assert world.upkeep() == [f"join {LEADER}", "restart"]
    assert world.started - 1000 <= reconnect.GRACE[1]


def test_no_server_is_joined_unless_it_is_known_to_have_a_leader(world):
    world.after_join = LEADER
    assert world.upkeep() == []
    world.strange = [LEADER]
    assert world.upkeep() == ["restart"]


def test_an_agent_that_has_found_the_leader_during_a_probe_does_not_join(world, monkeypatch):
    def survey(*_):
        world.leader = LEADER
        return servers.Survey([LEADER], {})

    monkeypatch.setattr(servers, "survey", survey)
    world.after_join = LEADER
    assert world.upkeep() == ["reload"]


@pytest.mark.parametrize("seconds", [0.1, 1.2, 2.1])
def test_an_agent_that_finds_the_leader_itself_is_noticed_at_once(world, monkeypatch, seconds):
    world.reachable = [LEADER]
    monkeypatch.setattr(lookout, "leader", lambda _: LEADER if world.now >= 1000 + seconds else None)
    assert world.upkeep() == ["reload"]
    assert world.now - 1000 - seconds < 0.5


@pytest.mark.parametrize(
    ("seconds", "period"),
    [
        pytest.param(0.0, 2.0, id="refused"),
        pytest.param(servers.CONNECT_SECONDS, 2.0, id="cut off"),
        pytest.param(7.0, 9.0, id="held for want of a leader"),
    ],
)
def test_probes_leave_no_gap_while_the_network_is_cut_and_spare_servers_that_answer(
    world, monkeypatch, seconds, period
):
    begins = []

    def survey(*_):
        begins.append(world.now)
        world.now += seconds
        return servers.Survey([], {})

    monkeypatch.setattr(servers, "survey", survey)
    world.upkeep()
    assert len(begins) > 2 * reconnect.PROBES
    assert all(period <= later - earlier < period + 0.1 for earlier, later in itertools.pairwise(begins))


def test_an_unknown_answer_gets_one_late_restart_and_leaves_that_for_a_leader(world, capsys):
    world.strange = [LEADER]
    assert world.upkeep() == ["restart"]
    assert world.started - 1000 > reconnect.UNKNOWN_SECONDS
    assert "does not know: the moon is down" in capsys.readouterr().out
    assert world.upkeep() == []
    world.strange, world.reachable = [], [LEADER]
    assert world.upkeep() == ["restart"]
    world.strange, world.reachable = [LEADER], []
    assert world.upkeep() == []


def test_a_slow_start_is_not_interrupted(world):
    world.reachable, world.started = [LEADER], world.now
    assert world.upkeep() == ["restart"]
    assert world.started - 1000 > reconnect.SLOW_START_SECONDS


def test_no_restart_if_the_agent_could_not_start_or_join(world, capsys):
    world.reachable, world.mistake = [LEADER], "a file has a mistake"
    assert world.upkeep() == []
    assert capsys.readouterr().err.count(world.mistake) == 1
    world.mistake, world.is_gossip_open = "", False
    assert world.upkeep() == []


def test_the_cloud_is_asked_again_when_the_known_servers_are_gone(world):
    world.host = write(world.host, FILE, f"RETRY_JOIN='{CLOUD}'\n")
    world.cloud = world.reachable = ["192.0.2.9"]
    assert world.upkeep() == ["restart"]


def test_the_cache_is_bypassed_until_it_has_caught_up(world):
    world.leader = LEADER
    assert world.upkeep() == ["reload"]
    assert cache.is_bypassed(world.host)
    assert not render.plan(world.host, mode="now").changes, "neither removed nor saved for the next boot"
    assert world.polls(LEADER) == []
    os.utime(world.host.path(state.CACHE_BYPASS), (0, time.time() - cache.BYPASS_SECONDS - 1))
    assert world.polls(LEADER) == ["upkeep"]
    reconnect.run(world.host)
    assert (world.actions, cache.is_bypassed(world.host)) == (["upkeep", "reload"], False)


def test_the_next_outage_ends_the_bypass_at_once(world):
    world.leader = LEADER
    world.upkeep()
    assert world.polls(None) == ["upkeep"]
    assert world.upkeep() == ["reload"]
    assert not cache.is_bypassed(world.host)


def test_a_new_agent_keeps_its_cache(world):
    world.leader, world.started = LEADER, world.now
    assert world.upkeep() == []
    assert not state.CONSUL_OUTAGE.exists(world.host)
