"""The lock of a deploy: who is asked for it, what is said where it is not to be had, and that it is given back."""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.clusters import lock
from pyinfra_deploy.clusters.lock import holder_of, holder_text, lock_clusters
from pyinfra_deploy.remote.agent import Reply
from pyinfra_deploy.ssh import session
from tests.unit.pyinfra_deploy.kit import stop_of

HOSTS = {"c": {}, "s1": {"cdh_role": "server"}, "s2": {"cdh_role": "server"}, "far": {"cdh_datacenter": "far"}}
SESSION = "8d2f7f4e-0a6c-4b6e-9a55-6f1f2ab3c4d5"
HELD = Reply(state="held", text=SESSION)
Says = Callable[[str, str], Any]


class Cluster:
    """Answers for hosts, and remembers who was asked for what."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, says: Says) -> None:
        self.asked: list[tuple[str, str]] = []
        self.told: list[str] = []

        def request(action, *_arguments, **_secrets):
            self.asked.append((self.host, action))
            return says(self.host, action) or Reply()

        def answer(host, question):
            self.host = host
            monkeypatch.setattr(session, "current", SimpleNamespace(name=host))
            return question()

        monkeypatch.setattr(lock, "request", request)
        monkeypatch.setattr(
            session, "ask", lambda hosts, question, *_: ({name: answer(name, question) for name in hosts}, ())
        )

    def held(self, action: str = "deploy") -> Any:
        """Take the lock for the block."""
        return lock_clusters(HOSTS, action, tell=lambda _host, _step: None, say=self.told.append)


def always(taken: Reply | None) -> Says:
    return lambda _, action: {"lock": taken, "renew": HELD, "destroy": Reply(value=200)}[action]


def test_one_server_of_each_datacenter_holds_it_and_it_is_given_back(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, always(HELD))

    def cut_short() -> None:
        with cluster.held() as ours:
            assert stop_of(ours.renew) == ""
            raise RuntimeError

    with pytest.raises(RuntimeError):
        cut_short()
    assert cluster.asked == [(host, action) for action in ("lock", "renew", "destroy") for host in ("s1", "far")]
    assert cluster.told == []


def test_an_interruption_before_the_hosts_answer_ends_the_lock_that_it_may_have_taken(monkeypatch):
    def says(_, action):
        if action == "lock":
            raise KeyboardInterrupt
        return Reply(state="forgotten")

    cluster = Cluster(monkeypatch, says)
    with pytest.raises(KeyboardInterrupt), cluster.held():
        pytest.fail("the deploy must not begin")
    assert cluster.asked == [("s1", "lock"), ("s1", "forget")]


def test_a_host_that_knows_no_cluster_lets_the_next_one_be_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, lambda host, action: None if host == "s1" else always(HELD)(host, action))
    with cluster.held():
        assert [host for host, _ in cluster.asked] == ["s1", "s2", "far"]


def test_a_second_deploy_is_told_of_the_first_and_gives_back_what_it_took(monkeypatch: pytest.MonkeyPatch) -> None:
    first = Reply(state="taken", text=holder_text("ann@laptop", "2026-01-01 10:00 UTC", "deploy"))
    cluster = Cluster(monkeypatch, lambda host, action: always(first if host == "far" else HELD)(host, action))
    with pytest.raises(BuildError, match=r"far: another deploy is running: ann@laptop since 2026"), cluster.held():
        pass
    assert cluster.asked[-1] == ("s1", "destroy")


def test_without_a_cluster_nobody_is_kept_off(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, always(None))
    with cluster.held() as ours:
        assert stop_of(ours.renew) == ""
    assert cluster.told == []


def test_a_refused_lock_is_reported_and_the_deploy_goes_on(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, always(Reply(state="refused", text="Permission denied 403")))
    with cluster.held():
        assert cluster.told[0] == "running without the lock that prevents concurrent deploys: Permission denied 403"


def test_a_renewed_lock_may_have_another_session_and_a_lost_one_names_its_holder(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    renewed: dict[str, Reply | None] = {"s1": None, "s2": None, "c": None, "far": HELD}
    cluster = Cluster(
        monkeypatch, lambda host, action: renewed[host] if action == "renew" else always(HELD)(host, action)
    )
    with cluster.held() as ours:
        assert stop_of(ours.renew) == ""
        renewed["s2"] = Reply(state="refused", text="rpc error 500")
        assert stop_of(ours.renew) == ""
        renewed["s2"] = Reply(state="held", text=SESSION.replace("8", "9"))
        assert stop_of(ours.renew) == ""
        assert ours.held == {"": SESSION.replace("8", "9"), "far": SESSION}
        renewed["s2"] = Reply(state="taken", text=holder_text("ann@laptop", "2026-01-01 10:00 UTC", "deploy"))
        holder = "ann@laptop since 2026-01-01 10:00 UTC (deploy)"
        assert stop_of(ours.renew) == f"the lock consul-docker-host/deploy was lost to {holder}"
        renewed["s2"] = Reply(state="foreign", text='session "x" of node web1')
        assert stop_of(ours.renew) == 'the lock consul-docker-host/deploy was lost to session "x" of node web1'


def test_a_lock_of_another_program_is_reported_with_the_way_out(monkeypatch: pytest.MonkeyPatch) -> None:
    foreign = Reply(state="foreign", text='session "x" of node web1')
    cluster = Cluster(monkeypatch, always(foreign))
    with pytest.raises(BuildError, match='held by a program that is not a deploy: session "x" of node web1') as error:
        cluster.held().__enter__()
    assert "any container may take it" in str(error.value)
    assert "consul kv delete consul-docker-host/deploy" in str(error.value)


def test_a_removal_keeps_no_lock_that_nobody_could_give_back(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, always(HELD))
    with cluster.held("remove"):
        assert [action for _, action in cluster.asked] == ["lock", "lock", "destroy", "destroy"]


def test_holders_are_read_as_they_come() -> None:
    assert holder_of(holder_text("a@b", "now", "deploy")) == "a@b since now (deploy)"
    assert holder_of("") == "somebody"
    assert holder_of("by hand") == "by hand"


@pytest.mark.parametrize(
    "text", ["1-2", "", f"{SESSION}; reboot", f"{SESSION}/../../agent/leave", f"$(reboot){SESSION}"]
)
def test_a_session_that_is_not_a_uuid_reaches_no_other_host(monkeypatch, text):
    cluster = Cluster(monkeypatch, always(Reply(state="held", text=text)))
    with cluster.held() as ours:
        assert ours.held == {}
    assert cluster.told[0].endswith(": the ID of the session is not a UUID")


def test_what_a_host_prints_reaches_the_terminal_as_one_printable_line() -> None:
    assert Reply(state="refused", text="\x1b[2Jno\n\x07 403").text == "[2Jno 403"
    assert holder_of(holder_text("a\x1b[2J", "now\n", "deploy")) == "a [2J since now (deploy)"


def unusable(host: str, action: str) -> Any:
    """Answer for a fleet in which one host's modules cannot be imported, and no other has the package."""
    if host == "s1" and action == "lock":
        return Reply(state="unusable", text="python3 is missing")
    return None


def test_a_package_that_cannot_be_asked_is_an_error_unless_another_host_answers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = Cluster(monkeypatch, unusable)
    with pytest.raises(BuildError, match="s1: python3 is missing") as error, cluster.held():
        pass
    assert "reinstall python3 and consul-docker-host on that host" in str(error.value)
    cluster = Cluster(
        monkeypatch, lambda host, action: unusable(host, action) if host == "s1" else always(HELD)(host, action)
    )
    with cluster.held() as ours:
        assert sorted(ours.held) == ["", "far"]


def test_a_removal_goes_on_where_the_package_cannot_be_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, unusable)
    with cluster.held("remove"):
        assert cluster.told[0] == "running without the lock that prevents concurrent deploys: s1: python3 is missing"


def test_a_deploy_that_has_begun_goes_on_with_the_next_host_if_a_package_becomes_unusable(monkeypatch):
    def says(host, action):
        is_broken = host == "s1" and action != "lock"
        return Reply(state="unusable", text="python3 is missing") if is_broken else always(HELD)(host, action)

    cluster = Cluster(monkeypatch, says)
    with cluster.held() as ours:
        assert stop_of(ours.renew) == ""
    assert [action for host, action in cluster.asked if host == "s2"] == ["renew", "destroy"]
    assert cluster.told == []
