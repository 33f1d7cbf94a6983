"""A deploy while a server is down: what it refuses, what it still does, and which command it advises."""

from dataclasses import dataclass, field, replace
from functools import partial
from types import SimpleNamespace
from unittest import mock

import pytest

from pyinfra_deploy.executing import rollout
from pyinfra_deploy.observing import server_watch
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.hosts import Observed, PackageChange
from pyinfra_deploy.planning.plan import unknown_things
from pyinfra_deploy.reports.closing import closing_lines
from pyinfra_deploy.ssh.session import silent
from pyinfra_deploy.steps.names import INSTALL

DEPLOY = "./inv deploy --inventory fleet.py"
ROLLBACK = "./inv deploy.rollback --inventory fleet.py"
UPGRADE = {"packages": (PackageChange(name="consul", before="1.14.1", after="1.14.11"),), "restarts": ()}
RELEASE = {"keeps_consul": True, "restarts": ("shop",)}
KINDS = ("current", "no operator:read", "reads only its node")


@dataclass
class Options:
    """The fields of inventory.Asked, whose module would patch this process for gevent."""

    action: str = "deploy"
    inventory: str = "fleet.py"
    limit: str = ""
    waves: str = "1,10%"
    dry: bool = False
    allow: tuple[str, ...] = ()
    to: str = ""


@dataclass
class Cluster:
    """The servers a to e and the client w. Nothing answers on a ``dead`` host, and only ssh on a ``stopped`` one."""

    peers: str = "abc"
    dead: str = ""
    stopped: str = ""
    failing: str = ""
    dies_later: str = ""
    kind: str = "current"
    now: float = 0.0
    turns: dict[str, float] = field(default_factory=dict)

    def answers(self, name):
        """Return what a host passes on of its agent's answers."""
        if name in self.stopped or name not in self.peers:
            return {}
        alive = {each: each not in self.dead + self.stopped for each in self.peers}
        seen = name if self.kind == "reads only its node" else self.peers
        tags = {"role": "consul", "port": "8300"}
        members = {each: {"Addr": each, "Tags": tags, "Status": 1 if alive[each] else 4} for each in seen}
        answers = {
            "status/leader": "a:8300" if self.has_leader() else "",
            "status/peers": [f"{each}:8300" for each in self.peers],
            "agent/self": {"Member": members[name]},
            "agent/members": list(members.values()),
        }
        if self.kind == "current" and self.has_leader():
            servers = [{"Address": f"{each}:8300", "Healthy": alive[each], "Voter": True} for each in self.peers]
            answers["operator/autopilot/health"] = {"Healthy": all(alive.values()), "Servers": servers}
        return answers

    def has_leader(self):
        """Return whether most servers run."""
        return len(set(self.peers) - set(self.dead + self.stopped)) > len(self.peers) // 2

    def ask(self, names, question):
        """Ask the hosts that are up."""
        views = {}
        for name in (each for each in names if each not in self.dead):
            with mock.patch.object(server_watch, "read_api", partial(read_api, self.answers(name))):
                views[name] = question()
        return views, ()

    def observed(self, name, change):
        """Return a host that serves the shop and is to get this change."""
        if name in self.dead:
            return Observed(compared=Outcome(host=name, state=State.UNREACHABLE))
        compared = Outcome(host=name, state=State.PLANNED, changed=(INSTALL,), applications_before={"shop": "ok"})
        return Observed(compared=replace(compared, before="1"), sees_leader=self.has_leader(), **change)

    def change(self, chosen):
        """Give a host its turn."""
        (name,) = chosen
        self.turns[name] = self.now
        self.dead += self.dies_later
        if name in self.failing:
            return [Outcome(host=name, state=State.UNHEALTHY)]
        self.stopped = self.stopped.replace(name, "")
        if name not in f"{self.peers}w":
            # Autopilot removes a dead server once another one has joined.
            self.peers = self.peers.replace(self.dead, "") + name
        return [Outcome(host=name, state=State.OK, changed=(INSTALL,))]

    def sleep(self, seconds):
        """Let time pass."""
        self.now += seconds


def read_api(answers, *paths):
    return list(map(answers.get, paths))


@pytest.fixture
def deploy(monkeypatch):
    def run(cluster, change, inventory="abc", *, data=None, **options):
        asked = Options(**options)
        shared = {"cdh_applications": ["shop"], "cdh_protect": True, "cdh_join": ["a"], **(data or {})}
        everyone = {name: shared | {"cdh_role": "client" if name == "w" else "server"} for name in inventory}
        hosts = {name: everyone[name] for name in inventory if name in (asked.limit or inventory)}
        observed = {name: cluster.observed(name, change) for name in inventory}
        monkeypatch.setattr(rollout, "ask", cluster.ask)
        monkeypatch.setattr(server_watch, "time", SimpleNamespace(monotonic=lambda: cluster.now, sleep=cluster.sleep))
        monkeypatch.setattr(rollout, "with_other_hosts", lambda fleet, _: replace(fleet, observed=observed))
        monkeypatch.setattr(rollout, "run_steps", lambda chosen, *_, **__: cluster.change(chosen))
        monkeypatch.setattr(rollout, "confirmed", lambda outcomes, *_: outcomes)
        quiet = {"steps": str, "tell": silent, "say": str}
        one = rollout.Rollout(hosts=hosts, everyone=everyone, sizes=("1",), dry=asked.dry, allowed=asked.allow, **quiet)
        one.observe = lambda names: {name: observed[name] for name in names}
        one.prepare_hosts = str
        one.run()
        one.advice = closing_lines(asked, one.plan, one.outcomes(), one.stopped, has_former=bool(cluster.turns))[1:]
        one.order = "".join(cluster.turns)
        return one

    return run


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("options", [{"limit": "a,b,w"}, {"limit": "b", "dry": True}, {"inventory": "ab"}])
def test_no_consul_restarts_while_one_of_three_servers_is_dead(deploy, kind, options):
    done = deploy(Cluster(dead="c", kind=kind), UPGRADE, **{"inventory": "abcw"} | options)
    assert done.order == ""
    assert "c:8300" in done.plan.refusal.reason
    assert "--limit w" not in done.advice[0]


@pytest.mark.parametrize("options", [{"limit": "a,b"}, {"inventory": "ab", "data": {"cdh_bootstrap_expect": 3}}])
def test_a_dead_server_that_autopilot_has_removed_still_counts(deploy, options):
    done = deploy(Cluster(peers="ab", dead="c"), UPGRADE, **options)
    assert (done.order, "only 2 of 3 servers" in done.stopped) == ("", True)


@pytest.mark.parametrize("kind", KINDS[:2])
def test_an_unlisted_server_that_dies_during_the_deploy_stops_the_next_turn(deploy, kind):
    done = deploy(Cluster(dies_later="c", kind=kind), UPGRADE, "ab")
    assert (done.order, done.stopped.partition(":")[0]) == ("b", "stopped before server a")


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("state", "options", "order"),
    [
        pytest.param({"peers": "a"}, {"inventory": "a"}, "a", id="one server"),
        pytest.param({"peers": "ab"}, {"inventory": "ab"}, "ba", id="two servers"),
        pytest.param({}, {"limit": "b"}, "b", id="a canary"),
        pytest.param({"stopped": "c"}, {}, "cba", id="a repair"),
        pytest.param({"stopped": "c"}, {"limit": "c"}, "c", id="only a repair"),
        pytest.param({"dead": "c"}, {"inventory": "abd"}, "dba", id="a replacement"),
        pytest.param({"peers": "abcde", "dead": "e"}, {"inventory": "abcd"}, "bcda", id="four of five"),
    ],
)
def test_a_cluster_that_bears_it_is_upgraded(deploy, kind, state, options, order):
    done = deploy(Cluster(kind=kind, **state), UPGRADE, **options)
    assert (done.order, done.stopped) == (order, "")
    assert [wave.title for wave in done.plan.waves] == [f"server {name}" for name in order]


@pytest.mark.parametrize(("kind", "waits"), [("current", False), ("no operator:read", True)])
def test_a_restarted_server_gets_time_for_its_vote_if_the_votes_cannot_be_read(deploy, kind, waits):
    cluster = Cluster(kind=kind)
    deploy(cluster, UPGRADE)
    assert (cluster.turns["c"] - cluster.turns["b"] > 20) is waits


def test_consul_is_not_replaced_on_running_servers_that_cannot_be_asked(deploy):
    done = deploy(Cluster(peers=""), UPGRADE | {"upgrades_unmanaged_server": True})
    assert (done.order, 'cdh_consul = "none"' in done.advice[0]) == ("", True)


@pytest.mark.parametrize(("action", "command"), [("deploy", DEPLOY), ("rollback", ROLLBACK)])
def test_a_release_has_a_true_plan_and_a_command_that_works(deploy, action, command):
    cluster = Cluster(dead="c")
    refused = deploy(cluster, RELEASE, action=action)
    assert ([wave.title for wave in refused.plan.waves], refused.plan.risks) == (["server b", "server a"], {})
    assert refused.advice[0].endswith(f"run: {command} --limit a,b")
    assert "client" not in refused.advice[0]
    done = deploy(cluster, RELEASE, action=action, limit="a,b")
    assert (done.order, done.stopped, cluster.now) == ("ba", "", 0)
    assert done.advice[0].endswith(f"once all servers are back, run: {command}")


def test_no_limit_is_advised_that_would_be_refused(deploy):
    assert "--limit" not in deploy(Cluster(dead="c"), UPGRADE, "abcw").advice[0]


def test_without_a_leader_the_command_is_for_the_clients(deploy):
    done = deploy(Cluster(dead="bc"), RELEASE, "abcw")
    assert done.advice[0].endswith(f"run: {DEPLOY} --limit w --allow no-leader")
    assert done.plan.waves[0].title == "server a"


def test_the_command_names_the_risk_that_it_accepts(deploy):
    (advice,) = deploy(Cluster(dead="c"), RELEASE, "ac").advice
    assert "the last serving instance of shop" in advice
    assert advice.endswith(f"run: {DEPLOY} --limit a --allow shop:last-instance")


def test_a_server_whose_repair_fails_can_be_left_out(deploy):
    done = deploy(Cluster(stopped="c", failing="c"), RELEASE)
    assert done.advice[1].endswith(f"run: {DEPLOY} --limit a,b")


@pytest.mark.parametrize(("dead", "limit"), [("", ""), ("c", " --limit a,b,w")])
def test_the_advised_rollback_leaves_out_only_dead_servers(deploy, dead, limit):
    done = deploy(Cluster(dead=dead, failing="w"), RELEASE, "abcw", limit="w")
    assert done.advice[-1].endswith(f"run: {ROLLBACK}{limit}")


def test_a_rollback_does_not_blame_a_repository_for_what_is_unknown(deploy):
    (line,) = unknown_things(replace(deploy(Cluster(), {}, dry=True).fleet, is_rollback=True))
    assert line.endswith("because the hosts have no record of what one of the two packages contains")


def test_no_limit_is_advised_for_servers_that_could_not_form_their_cluster(deploy):
    assert "--limit" not in deploy(Cluster(peers="", dead="c"), {}).advice[0]
