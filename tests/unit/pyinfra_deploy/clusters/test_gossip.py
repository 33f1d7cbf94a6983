"""Gossip keys: which clusters get a new one before their hosts do, and which deploys would divide one."""

from pathlib import Path
from typing import Any

import pytest

from pyinfra_deploy.clusters import gossip, lock
from pyinfra_deploy.clusters.gossip import change_keys, key_mistakes
from pyinfra_deploy.remote.agent import Reply, UnusableHostError
from tests.unit.pyinfra_deploy.kit import stop_of

ONE = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
OTHER = "kmV3LRWjVZGGPIYXQ3m8yYHaMCTpx7Ph7WqDCOXZ4m4="


def key(folder: Path, name: str, text: str) -> str:
    """Return the path of a key's file."""
    path = folder / name
    path.write_text(f"{text}\n")
    path.chmod(0o600)
    return str(path)


def changed(
    monkeypatch: pytest.MonkeyPatch, hosts: dict[str, Any], answers: dict[str, str | None], *, dry: bool = False
):
    """Change the keys of clusters that answer so; return the refusal, what was told, and what was asked."""
    told: list[str] = []
    asked = []

    def request(action, *_arguments, token, key):
        asked.append((action, token, key))
        state, _, text = (answers[action] or "").partition(" ")
        return Reply(state=state, text=text)

    monkeypatch.setattr(gossip, "first_answer", lambda _hosts, question, _tell: question())
    monkeypatch.setattr(lock, "request", request)
    monkeypatch.setenv("CONSUL_HTTP_TOKEN", "token")
    why = stop_of(change_keys, hosts, dry=dry, tell=lambda _host, _step: None, say=told.append)
    return why, told, asked


def test_a_cluster_with_another_key_gets_the_new_one_before_any_host(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    hosts = {"s1": {"cdh_gossip_key": key(tmp_path, "key", ONE)}, "far": {"cdh_datacenter": "far"}}
    why, told, asked = changed(monkeypatch, hosts, {"gossip-look": "other", "gossip-change": "changed"})
    assert (why, told[0]) == ("", "the cluster uses the new gossip key, on all members")
    assert asked[:2] == [("gossip-look", "token", ONE), ("gossip-change", "token", ONE)]
    assert asked[2] == ("gossip-look", "token", "")


@pytest.mark.parametrize("state", ["same", None])
def test_nothing_is_asked_further_where_nothing_is_to_change(
    monkeypatch: pytest.MonkeyPatch, state: str | None
) -> None:
    assert changed(monkeypatch, {"s1": {}}, {"gossip-look": state}) == ("", [], [("gossip-look", "token", "")])


def test_a_plan_changes_no_key_and_reports_it(monkeypatch: pytest.MonkeyPatch) -> None:
    why, told, asked = changed(monkeypatch, {"s1": {}}, {"gossip-look": "other"}, dry=True)
    assert (why, len(asked)) == ("", 1)
    assert told == ["the cluster's gossip key would be changed first, on all members"]


@pytest.mark.parametrize(
    ("answer", "said"), [("refused Permission denied 403", "Permission denied 403"), (None, "no host")]
)
def test_a_key_that_is_refused_stops_the_deploy_and_a_token_is_named(
    monkeypatch: pytest.MonkeyPatch, answer: str | None, said: str
) -> None:
    why, _, _ = changed(monkeypatch, {"s1": {}}, {"gossip-look": "other", "gossip-change": answer})
    assert why.startswith(f"the cluster did not accept the new gossip key: {said}")
    assert 'CONSUL_HTTP_TOKEN in the environment may name a token with keyring = "write"' in why


def test_a_member_that_did_not_take_the_key_has_a_remedy_of_its_own(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = {"gossip-look": "other", "gossip-change": "refused 4/5 nodes reported success 500"}
    why, _, _ = changed(monkeypatch, {"s1": {}}, answers)
    assert why.endswith("success 500: repeat the deploy when every member answers; consul members lists them")


@pytest.mark.parametrize(("state", "said"), [("open", "is not encrypted there"), ("closed", "is encrypted there")])
def test_what_would_divide_a_cluster_is_refused_with_the_way_round_it(
    monkeypatch: pytest.MonkeyPatch, state: str, said: str
) -> None:
    why, _, _ = changed(monkeypatch, {"s1": {"cdh_datacenter": "eu"}}, {"gossip-look": state})
    assert why.startswith(f"eu: gossip {said}")
    assert "encrypt_verify_incoming = false" in why


@pytest.mark.parametrize("action", ["gossip-look", "gossip-change"])
def test_an_unusable_package_is_not_taken_for_a_missing_cluster(monkeypatch, action):
    with pytest.raises(UnusableHostError, match="python3 is missing"):
        changed(monkeypatch, {"s1": {}}, {"gossip-look": "other", action: "unusable python3 is missing"})


def test_hosts_of_one_datacenter_share_their_key(tmp_path: Path) -> None:
    one, other = key(tmp_path, "one", ONE), key(tmp_path, "other", OTHER)
    hosts = {
        "a": {"cdh_gossip_key": one},
        "b": {"cdh_gossip_key": key(tmp_path, "copy", ONE)},
        "c": {"cdh_gossip_key": other, "cdh_datacenter": "far"},
        "d": {"cdh_gossip_key": "/nowhere"},
        "e": {},
    }
    assert key_mistakes(hosts) == []
    (output,) = key_mistakes({**hosts, "f": {"cdh_gossip_key": other}})
    assert output == "a and f: cdh_gossip_key: the keys differ; all hosts of a datacenter need the same one"
