"""Which server starts a secure cluster, when none may, and what becomes of the join tokens."""

import pytest

from pyinfra_deploy.clusters import cluster
from pyinfra_deploy.clusters.cluster import NoTokenError, entry_for, invited, mixed_mistakes
from pyinfra_deploy.inventory.instructions import KEY, Entry, Instructions
from pyinfra_deploy.remote.agent import Reply
from pyinfra_deploy.steps.cluster import Member

NEW, OURS, THEIRS = Member(), Member(cluster="ours", role="server"), Member(cluster="theirs", role="server")
FORMING = Member(cluster="ours", role="server", is_forming=True)


@pytest.mark.parametrize(
    ("chosen", "members", "entry"),
    [
        ("abc", (NEW, NEW, NEW), Entry(servers=("a",), is_new=True)),
        ("abc", (NEW, FORMING, NEW), Entry(servers=("b",), cluster="ours", is_new=True)),
        ("abc", (NEW, OURS, OURS), Entry(servers=("b", "c"), cluster="ours")),
        ("a", (NEW, None, OURS), Entry(servers=("c",), cluster="ours")),
        ("abc", (THEIRS, OURS, OURS), Entry(servers=("b", "c"), cluster="ours")),
    ],
)
def test_hosts_join_by_the_servers_that_are_members(chosen, members, entry):
    assert entry_for(dict.fromkeys(chosen), dict(zip("abc", members, strict=True)), {"x": None, "y": NEW}) == entry


@pytest.mark.parametrize(
    ("servers", "clients", "reason"),
    [
        ({}, {}, 'the inventory has no host with cdh_role = "server"'),
        ({"a": NEW, "b": None}, {}, "server b does not answer, and may have one"),
        ({"a": NEW, "c": NEW}, {}, "--limit leaves out server c"),
        ({"a": NEW}, {"x": Member(cluster="ours", role="client")}, "client x has one, without servers: check"),
    ],
)
def test_no_cluster_is_started_if_there_may_be_one(servers, clients, reason):
    entry = entry_for(dict.fromkeys("ab"), servers, clients)
    assert not entry.servers
    assert entry.refusal.startswith(f"no cluster is started, because {reason}")


def test_every_host_of_a_secure_datacenter_needs_a_way_to_join():
    hosts = {
        "a": {"cdh_secure_cluster": True},
        "b": {},
        "c": {"cdh_join_token_file": "/t"},
        "d": {"cdh_datacenter": "d"},
    }
    assert list(mixed_mistakes(hosts)) == ["b: cdh_secure_cluster: is True for a; all hosts of a datacenter need it"]


def test_each_role_gets_its_own_token_which_is_revoked_also_after_an_interruption(monkeypatch):
    revoked, entry = [], Entry(servers=("a",))

    monkeypatch.setattr(cluster, "first_answer", lambda _servers, question: question())
    monkeypatch.setattr(cluster, "ask_script", lambda *words: ["of-server" if "--server" in words else "of-client"])
    monkeypatch.setattr(cluster, "request", lambda _action, key: revoked.append(key) or Reply(state="revoked"))
    hosts = {
        "b": {KEY: Instructions(entry=entry), "cdh_role": "server"},
        "x": {KEY: Instructions(entry=entry)},
        "y": {KEY: Instructions(entry=entry)},
    }
    given = []

    def interrupt():
        with invited(hosts, {"a": {}}, print) as with_tokens:
            given.extend(data[KEY].entry.token for data in with_tokens.values())
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        interrupt()
    assert (given, revoked) == (["of-server", "of-client", "of-client"], ["of-client", "of-server"])
    monkeypatch.setattr(cluster, "first_answer", lambda *_, **__: None)
    with pytest.raises(NoTokenError, match="ssh a consul-docker-host check"):
        interrupt()
