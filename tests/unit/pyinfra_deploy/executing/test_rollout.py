"""Rollouts: whether a cluster bears that its next server restarts, and where a deploy stops."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from pyinfra_deploy.executing import rollout
from pyinfra_deploy.executing.rollout import Rollout
from pyinfra_deploy.observing import server_watch
from pyinfra_deploy.outcome import DeployStoppedError, Outcome, State
from pyinfra_deploy.planning.quorum import View, quorum_of


def view(
    *,
    leader: str = "10.0.0.1:8300",
    peers: int = 3,
    voters: int = 3,
    healthy: bool | None = True,
    leads: bool = False,
) -> View:
    return View(leader=leader, is_leader=leads, peers=peers, voters=min(peers, voters), healthy=healthy)


def test_a_peer_that_has_no_vote_yet_is_not_counted(monkeypatch) -> None:
    """Of three, one came back a moment ago: the loss of another would leave one vote of two."""
    answers = {
        "status/leader": "10.0.0.1:8300",
        "status/peers": ["10.0.0.1:8300", "10.0.0.2:8300", "10.0.0.3:8300"],
        "agent/self": {"Member": {"Addr": "10.0.0.1"}},
        "operator/autopilot/health": {"Healthy": True, "Servers": [{"Voter": True}, {"Voter": True}, {"Voter": False}]},
    }
    monkeypatch.setattr(server_watch, "read_api", lambda *paths: list(map(answers.get, paths)))
    seen = server_watch.read_view()
    assert (seen.peers, seen.voters, seen.healthy, seen.is_leader) == (3, 2, True, True)
    assert quorum_of([seen] * 3, 3) == "only 2 of 3 servers vote"
    del answers["operator/autopilot/health"]
    assert server_watch.read_view().voters == 3


def test_three_that_agree_are_a_quorum_also_where_the_autopilot_may_not_be_asked() -> None:
    assert quorum_of([view(), view(), view()], 3) == ""
    assert quorum_of([view(healthy=None)] * 3, 3) == ""


@pytest.mark.parametrize(
    ("views", "why"),
    [
        ([view(), view()], "1 of 3 servers cannot be reached"),
        ([view(), view(leader=""), view()], "do not agree on a leader"),
        ([view(), view(healthy=False), view()], "autopilot"),
        ([view(peers=2)] * 3, "only 2 of 3 servers vote"),
        ([view(), view(voters=2), view()], "only 2 of 3 servers vote"),
    ],
)
def test_what_is_no_quorum_is_named(views: list[View], why: str) -> None:
    assert why in quorum_of(views, 3)


def rolled(
    monkeypatch: pytest.MonkeyPatch,
    hosts: Mapping[str, Any],
    states: Mapping[str, State],
    views: Mapping[str, View],
    *,
    renew_lock: Callable[[], str] = str,
    prepare: Callable[[], str] = str,
    first: Mapping[str, View] | None = None,
    after: Mapping[str, View] | None = None,
    wait_seconds: float = 0.0,
    same: Collection[str] = (),
    compared: Mapping[str, State] | None = None,
    shop: Mapping[str, str] | None = None,
    step: str = "Install the package",
) -> tuple[Rollout, list[list[str]]]:
    """Roll a fleet whose hosts end in the states given; return it with the waves that were run.

    The first question is answered by ``first``, where it is given, those after the first wave by ``after``, and all
    others by ``views``. Those in ``same`` have nothing to change, and those in ``compared`` a
    fault before any wave. ``shop`` has the state of that application by host, and ``step`` is what would change them.
    """
    waves: list[list[str]] = []

    def run_steps(names: Mapping[str, Any], *_: object, dry: bool, **__: object) -> tuple[Outcome, ...]:
        if dry:
            found = {name: (State.OK if name in same else State.PLANNED) for name in names} | dict(compared or {})
            running = {name: {"shop": state} for name, state in (shop or {}).items()}
            return tuple(
                Outcome(host=name, state=state, changed=(step,), applications_before=running.get(name, {}))
                if state is not State.OK
                else Outcome(host=name, state=State.PLANNED)
                for name, state in found.items()
            )
        waves.append(list(names))
        return tuple(Outcome(host=name, state=states.get(name, State.OK)) for name in names)

    answers = [first] if first else []

    def ask(names: Mapping[str, Any], *_: object) -> tuple[dict[str, View], tuple[Outcome, ...]]:
        seen = answers.pop() if answers else after if after and waves else views
        return {name: seen[name] for name in names if name in seen}, ()

    monkeypatch.setattr(rollout, "run_steps", run_steps)
    monkeypatch.setattr(rollout, "ask", ask)
    monkeypatch.setattr(rollout, "QUORUM_SECONDS", wait_seconds)
    silent: Callable[..., None] = lambda *_: None  # noqa: E731
    one = Rollout(
        hosts=hosts,
        steps=silent,
        sizes=("1", "10%"),
        dry=False,
        tell=silent,
        say=silent,
        prepare=prepare,
        renew_lock=renew_lock,
    )
    one.run()
    return one, waves


SERVERS = {name: {"cdh_role": "server"} for name in ("s1", "s2", "s3")}
CLIENTS: dict[str, dict[str, str]] = {f"c{number}": {} for number in range(20)}
EXISTING = {"s1": view(leads=True), "s2": view(), "s3": view()}


def test_servers_go_one_by_one_with_the_leader_last_then_clients_in_waves(monkeypatch: pytest.MonkeyPatch) -> None:
    _, waves = rolled(monkeypatch, SERVERS | CLIENTS, {}, EXISTING)
    assert waves[:3] == [["s2"], ["s3"], ["s1"]]
    assert [len(wave) for wave in waves[3:]] == [1, 2, 17]


def test_a_leader_that_was_elected_during_the_deploy_comes_last(monkeypatch: pytest.MonkeyPatch) -> None:
    changed = {"s1": view(), "s2": view(), "s3": view(leads=True)}
    _, waves = rolled(monkeypatch, SERVERS, {}, EXISTING, after=changed)
    assert waves == [["s2"], ["s1"], ["s3"]]


def test_a_deploy_that_may_not_begin_touches_no_host(monkeypatch: pytest.MonkeyPatch) -> None:
    one, waves = rolled(
        monkeypatch,
        SERVERS | CLIENTS,
        {},
        EXISTING,
        prepare=Mock(side_effect=DeployStoppedError("the cluster said no")),
    )
    assert (waves, one.stopped) == ([], "stopped before the first host: the cluster said no; 23 hosts were not tried")


def test_servers_without_a_cluster_form_it_together(monkeypatch: pytest.MonkeyPatch) -> None:
    _, waves = rolled(monkeypatch, SERVERS, {}, dict.fromkeys(SERVERS, view(leader="", peers=0)))
    assert waves == [["s1", "s2", "s3"]]


def test_each_datacenter_has_a_quorum_of_its_own(monkeypatch):
    far = {"far": {"cdh_role": "server", "cdh_datacenter": "far"}}
    views = EXISTING | {"far": view(leader="10.1.0.1:8300", peers=1, leads=True)}
    one, waves = rolled(monkeypatch, SERVERS | far, {}, views)
    assert (waves, one.stopped) == ([["s2"], ["s3"], ["s1"], ["far"]], "")


def test_a_cluster_that_has_lost_its_leader_is_not_taken_for_none(monkeypatch: pytest.MonkeyPatch) -> None:
    """All its servers at once would be the end of it."""
    lost = {"s1": view(leader="", peers=3), "s2": view(leader="", peers=3)}
    one, waves = rolled(monkeypatch, SERVERS | CLIENTS, {}, lost)
    assert waves == []
    assert one.stopped.startswith("stopped before the servers: s1, s2: the cluster has lost its leader; ")


def test_a_server_outside_the_quorum_comes_first_though_the_autopilot_complains(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A deploy that stopped at it would never come to mend it otherwise."""
    ill = EXISTING | {"s1": view(leads=True, healthy=False), "s3": view(leader="", peers=0)}
    one, waves = rolled(monkeypatch, SERVERS, {}, ill)
    assert waves == [["s3"]]
    assert one.stopped.startswith("stopped before server s2: the servers do not agree on a leader")


def test_a_deploy_that_lost_its_lock_begins_no_further_wave(monkeypatch: pytest.MonkeyPatch) -> None:
    renew = Mock(side_effect=[None, DeployStoppedError("the lock was lost")])
    one, waves = rolled(monkeypatch, CLIENTS, {}, {}, renew_lock=renew)
    assert waves == [["c0"]]
    assert one.stopped.startswith("stopped before wave 2, 2 of 20 clients: the lock was lost; 19 hosts")


def test_an_election_that_is_under_way_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    lost = {name: view(leader="", peers=3) for name in SERVERS}
    _, waves = rolled(monkeypatch, SERVERS, {}, EXISTING, first=lost, wait_seconds=5.0)
    assert waves == [["s2"], ["s3"], ["s1"]]


def test_no_server_is_touched_while_another_is_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    one, waves = rolled(monkeypatch, SERVERS | CLIENTS, {}, {"s1": view(leads=True), "s2": view()})
    assert waves == []
    assert one.stopped == "stopped before server s2: 1 of 3 servers cannot be reached; 23 hosts were not tried"


def test_an_ill_wave_ends_the_deploy_and_names_the_rest_as_not_tried(monkeypatch: pytest.MonkeyPatch) -> None:
    one, waves = rolled(monkeypatch, CLIENTS, {"c1": State.UNHEALTHY}, {})
    assert waves == [["c0"], ["c1", "c2"]]
    assert one.stopped == "stopped at wave 2: c1 is unhealthy; 17 hosts were not tried"
    assert [host.state for host in one.outcomes()].count(State.WAITING) == 17


def test_a_first_host_that_is_away_gives_its_place_to_another(monkeypatch: pytest.MonkeyPatch) -> None:
    one, waves = rolled(monkeypatch, CLIENTS, {"c0": State.UNREACHABLE}, {})
    assert [len(wave) for wave in waves] == [1, 1, 2, 16]
    assert one.stopped == ""


def test_hosts_that_need_nothing_are_in_no_wave(monkeypatch: pytest.MonkeyPatch) -> None:
    one, waves = rolled(monkeypatch, SERVERS | CLIENTS, {}, EXISTING, same=[*SERVERS, *list(CLIENTS)[2:]])
    assert waves == [["c0"], ["c1"]]
    assert {host.state for host in one.outcomes()} == {State.OK}
    assert rolled(monkeypatch, SERVERS, {}, EXISTING, same=["s1", "s2"])[1] == [["s3"]]


@pytest.mark.parametrize(
    ("same", "is_up_to_date", "compared"),
    [
        (("a", "b", "c"), True, [["a", "b", "c"]]),
        (("b", "c"), False, []),
        (("a", "b"), False, [["a", "b", "c"]]),
    ],
)
def test_a_fleet_that_needs_nothing_is_known_by_one_comparison(
    monkeypatch: pytest.MonkeyPatch, same: tuple[str, ...], *, is_up_to_date: bool, compared: list[list[str]]
) -> None:
    asked: list[list[str]] = []

    def run_steps(names: Mapping[str, Any], *_: object, dry: bool, **__: object) -> tuple[Outcome, ...]:
        assert dry
        asked.append(list(names))
        return tuple(Outcome(host=name, state=State.PLANNED, changed=() if name in same else ("x",)) for name in names)

    monkeypatch.setattr(rollout, "run_steps", run_steps)
    monkeypatch.setattr(rollout, "has_other_package", lambda hosts: any(name not in same for name in hosts))
    one = Rollout(
        hosts={name: {} for name in "abc"},
        steps=lambda: None,
        sizes=("1",),
        dry=False,
        tell=lambda *_step: None,
        say=lambda _line: None,
    )
    assert (one.is_up_to_date(), asked) == (is_up_to_date, compared)
    assert [host.state for host in one.outcomes()] == [State.OK if is_up_to_date else State.WAITING] * 3


def test_a_server_that_cannot_be_compared_stops_the_deploy_before_any_change(monkeypatch: pytest.MonkeyPatch) -> None:
    one, waves = rolled(monkeypatch, SERVERS | CLIENTS, {}, EXISTING, compared={"s2": State.UNREACHABLE})
    assert (waves, one.stopped[:55]) == ([], "stopped before the first host: s2 is unreachable; 22 ho")
    # The server may be up, and refuse the login or have an unknown host key.
    assert one.plan.refusal.remedy.startswith("correct the login or bring the servers back, and repeat the deploy;")


def test_a_host_that_others_do_not_see_is_unhealthy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rollout, "confirmed", lambda found, *_: [replace(found[0], state=State.UNHEALTHY), *found[1:]])
    one, waves = rolled(monkeypatch, CLIENTS, {}, {})
    assert waves == [["c0"]]
    assert one.stopped.startswith("stopped at wave 1: c0 is unhealthy; ")


SHOP = {"cdh_applications": ["shop"]}


def test_no_wave_has_all_hosts_of_an_application(monkeypatch):
    _, waves = rolled(monkeypatch, CLIENTS | {"c18": SHOP, "c19": SHOP}, {}, {})
    assert [wave[-1] for wave in waves] == ["c0", "c2", "c18", "c19"]


def test_a_wave_has_one_host_of_an_application_until_one_has_succeeded_and_then_half(monkeypatch):
    shops = [f"c{number}" for number in range(10, 20)]
    _, waves = rolled(monkeypatch, CLIENTS | dict.fromkeys(shops, SHOP), {}, {})
    assert [len(set(wave) & set(shops)) for wave in waves] == [0, 0, 1, 5, 4]


def test_hosts_tell_their_applications_if_the_inventory_does_not(monkeypatch):
    _, waves = rolled(monkeypatch, CLIENTS, {"c18": State.UNHEALTHY}, {}, shop={"c18": "ok", "c19": "ok"})
    assert waves[-1][-1] == "c18"


def test_an_instance_in_another_datacenter_does_not_count(monkeypatch):
    far = dict.fromkeys(("c0", "c1"), SHOP | {"cdh_datacenter": "far"})
    _, waves = rolled(monkeypatch, CLIENTS | far | {"c18": SHOP, "c19": SHOP}, {}, {})
    assert waves[-1] == ["c19"]


@pytest.mark.parametrize(
    ("shop", "first"),
    [
        ({"c0": "ok", "c19": "broken"}, ["s2", "s3", "s1", "c19"]),
        ({"s1": "starting", "s2": "ok"}, ["s1", "s2", "s3", "c0"]),
        ({"s2": "ok", "c19": "broken"}, ["c19", "s2", "s3", "s1"]),
    ],
)
def test_a_failing_instance_is_repaired_before_one_that_serves(monkeypatch, shop, first):
    _, waves = rolled(monkeypatch, SERVERS | CLIENTS, {}, EXISTING, shop=shop)
    assert waves[:4] == [[name] for name in first]


def test_a_failing_client_gets_a_new_consul_only_after_its_servers(monkeypatch):
    shop = {"s2": "ok", "c19": "broken"}
    hosts = {name: data | {"cdh_protect": False} for name, data in (SERVERS | CLIENTS).items()}
    _, waves = rolled(monkeypatch, hosts, {}, EXISTING, shop=shop, step="Install Consul")
    assert waves[:4] == [["s2"], ["s3"], ["s1"], ["c19"]]


def test_an_application_that_moves_starts_before_it_stops(monkeypatch):
    _, waves = rolled(monkeypatch, {"old": {"cdh_applications": []}, "new": SHOP}, {}, {}, shop={"old": "ok"})
    assert waves == [["new"], ["old"]]


def test_the_servers_are_asked_once_before_each_of_them_and_once_after_the_last(monkeypatch):
    asked = []
    monkeypatch.setattr(rollout, "confirmed", lambda found, *_: found)

    class Counting(dict):
        def __contains__(self, name):
            asked.append(name)
            return super().__contains__(name)

    rolled(monkeypatch, SERVERS, {}, Counting(EXISTING))
    assert asked.count("s1") == 4


@pytest.mark.parametrize("has_same_agent", [True, False])
def test_the_quorum_is_awaited_after_the_last_server_only_if_its_agent_has_stopped(monkeypatch, has_same_agent):
    monkeypatch.setattr(rollout, "confirmed", lambda found, *_: [replace(found[0], has_same_agent=has_same_agent)])
    one, _ = rolled(monkeypatch, SERVERS, {}, EXISTING, same=["s1", "s2"], after={"s1": view()})
    assert one.stopped.startswith("stopped after the servers") is not has_same_agent
