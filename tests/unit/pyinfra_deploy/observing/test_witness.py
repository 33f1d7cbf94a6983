"""Whether a host that was changed is in its cluster: another member decides, never the host itself."""

from collections.abc import Mapping
from typing import Any

import pytest

from pyinfra_deploy.observing import witness
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.remote.agent import Reply

HOSTS: dict[str, dict[str, Any]] = {"s1": {"cdh_role": "server"}, "s2": {"cdh_role": "server"}, "a": {}, "b": {}}


def judged(
    monkeypatch: pytest.MonkeyPatch,
    changed: Mapping[str, str],
    answers: Mapping[str, Mapping[str, str]],
    hosts: Mapping[str, Mapping[str, Any]] = HOSTS,
    ready: tuple[str, ...] = (),
) -> tuple[dict[str, str], list[str]]:
    """Return the reason for each host that was called unhealthy, and the witnesses in their order."""
    asked = []

    def request(_action, _seconds, *nodes):
        seen = answers.get(asked[-1], {})
        return Reply(value={name: state for name, state in seen.items() if any(name in node for node in nodes)})

    def ask(chosen, question, _tell):
        asked.extend(chosen)
        return {asked[-1]: question()}, ()

    monkeypatch.setattr(witness, "request", request)
    monkeypatch.setattr(witness, "ask", ask)
    outcomes = [Outcome(host=name, state=State.OK, node=node, changed=("x",)) for name, node in changed.items()]
    found = witness.confirmed(outcomes, hosts, ready, lambda _host, _step: None)
    return {each.host: each.reason for each in found if each.state is State.UNHEALTHY}, asked


def test_a_client_is_judged_by_a_server(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = {"s1": {"na": "alive", "nb": "has left the cluster"}}
    reasons, asked = judged(monkeypatch, {"a": "na@192.0.2.1", "b": "nb@192.0.2.2"}, answers)
    assert reasons == {"b": "nb has left the cluster, as s1 sees it"}
    assert asked == ["s1"]


def test_no_host_is_its_own_witness(monkeypatch: pytest.MonkeyPatch) -> None:
    everybody = {"n1": "alive", "n2": "alive"}
    changed = {"s1": "n1@192.0.2.1", "s2": "n2@192.0.2.2"}
    reasons, asked = judged(monkeypatch, changed, {"s1": everybody, "s2": everybody}, ready=("a",))
    assert (reasons, asked) == ({}, ["a", "s1", "s2"])
    assert judged(monkeypatch, {"s1": "n1@192.0.2.1"}, {}, {"s1": HOSTS["s1"]}) == ({}, [])


def test_a_witness_that_knows_no_cluster_gives_its_place_to_the_next(monkeypatch: pytest.MonkeyPatch) -> None:
    reasons, asked = judged(monkeypatch, {"a": "na@192.0.2.1"}, {"s2": {"na": "is not a member of the cluster"}})
    assert (list(reasons), asked) == (["a"], ["s1", "s2"])


def test_hosts_of_another_datacenter_are_not_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    hosts = {**HOSTS, "far": {"cdh_datacenter": "far"}}
    assert judged(monkeypatch, {"far": "nf@192.0.2.9"}, {"s1": {"nf": "is not a member"}}, hosts) == ({}, [])


def test_hosts_without_a_change_or_a_cluster_are_not_asked_about(monkeypatch: pytest.MonkeyPatch) -> None:
    assert judged(monkeypatch, {"a": "", "b": ""}, {}) == ({}, [])


@pytest.mark.parametrize(
    ("kept_running", "state", "waits"),
    [(True, "alive", [0]), (False, "alive", [witness.SECONDS]), (True, "is leaving", [0, witness.SECONDS])],
)
def test_one_look_is_enough_for_a_member_whose_agent_has_kept_running(monkeypatch, kept_running, state, waits):
    asked = []

    def request(_action, seconds, _node):
        asked.append(float(seconds))
        return Reply(value={"na": state})

    monkeypatch.setattr(witness, "request", request)
    monkeypatch.setattr(witness, "ask", lambda _hosts, question, _tell: ({"s1": question()}, ()))
    outcome = Outcome(host="a", state=State.OK, node="na@192.0.2.1", has_same_agent=kept_running)
    (found,) = witness.confirmed([outcome], HOSTS, (), print)
    assert (asked, found.is_good) == (waits, state == "alive")
