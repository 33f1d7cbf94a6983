"""An answer that is refused, cut off or unreadable counts neither as empty nor as a timeout."""

import contextlib
import json
import os
import socket
import time
from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from host_program.cluster import backups, restoration, retirement, snapshot
from host_program.consul import account, api, quorum
from host_program.consul.admin import maintenance
from host_program.consul.admin.instances import Reader
from host_program.consul.api import Client
from host_program.containers import drain
from host_program.containers.registrar import engine, forget, services
from host_program.settings import load_host
from host_program.system import http, sockets
from host_program.system.output import Failure
from tests.host.conftest import COMMAND, FakeHost
from tests.host.dns_cluster import OURS, SERVER, Cluster, make_cluster, wait_until
from tests.host.healthy import HealthyHost, in_process

LIMIT = 20
CRITICAL = 1500
# JSON needs six bytes for each bracket of a page of HTML.
OUTPUT = "<p>" * 1365


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Give a real server that answers at our address."""
    with make_cluster(tmp_path_factory.mktemp("answers")) as made:
        made.start_server(client_addr=f"{SERVER} {OURS}", limits={"http_max_conns_per_client": LIMIT})
        wait_until(lambda: made.api("catalog/nodes", method="GET"), "a leader", 60)
        yield made


@contextlib.contextmanager
def crowded(cluster: Cluster) -> Iterator[None]:
    """Hold more connections to our address than Consul permits."""
    with contextlib.ExitStack() as stack:
        for _ in range(LIMIT + 5):
            stack.enter_context(cluster.inside(lambda: socket.create_connection((OURS, 8500))))
        yield
    wait_until(lambda: cluster.api("status/leader", method="GET", at=OURS), "a free connection")


@pytest.mark.slow
@pytest.mark.parametrize("token", ["", "secret"])
@pytest.mark.parametrize("content", [b"", b"x" * 500_000], ids=["GET", "PUT"])
def test_the_limit_of_connections_is_no_timeout(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, token: str, content: bytes
) -> None:
    """Consul answers and closes at once, so the connection has no owner whom a token could be sent to."""
    monkeypatch.setattr(account, "trusted", lambda _: frozenset({os.geteuid()}))
    # Only a thread enters the cluster's network.
    monkeypatch.setattr(sockets, "TABLES", ("/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"))
    # Below a prefix, nobody asks for the owner.
    host = load_host(str(cluster.host.root))._replace(root="")
    options = {"method": "PUT" if content else "GET", "token": token, "content": content, "at": (OURS, 8500)}
    with crowded(cluster):
        for _ in range(10):
            begin = time.monotonic()
            status, body = cluster.inside(lambda: api.fetch(host, "kv/a", seconds=10, **options))
            assert (status, b"concurrent connections" in body) == (429, True)
            assert time.monotonic() - begin < 10


@pytest.mark.slow
def test_the_commands_name_the_limit_of_connections(cluster: Cluster) -> None:
    with crowded(cluster):
        for words in (["status"], ["services", "--all"], ["drain"]):
            done = cluster.host.run([*cluster.enter, str(cluster.host.root / COMMAND), *words], check=False)
            lines = [line for line in (done.stdout + done.stderr).splitlines() if "Consul " in line]
            assert "too many concurrent connections" in lines[0], words


@pytest.mark.slow
def test_a_long_answer_is_read_to_its_end(cluster: Cluster) -> None:
    """The instances have no port, which Consul then leaves out."""

    def instance(number: int, status: str) -> list[dict[str, object]]:
        service = {"ID": f"web-{number}", "Service": "web"}
        check = {"Node": "other", "CheckID": f"web-{number}", "ServiceID": f"web-{number}", "Status": status}
        return [
            {"Service": {"Verb": "set", "Node": "other", "Service": service}},
            {"Check": {"Verb": "set", "Check": check | {"Output": OUTPUT}}},
        ]

    cluster.api("catalog/register", {"Node": "other", "Address": "10.2.0.1"})
    cluster.api("txn", instance(CRITICAL, "passing"))
    for first in range(0, CRITICAL, 30):
        cluster.api("txn", [step for number in range(first, first + 30) for step in instance(number, "critical")])
    host = load_host(str(cluster.host.root))
    _, body = cluster.inside(lambda: api.fetch(host, "health/state/critical", seconds=60))
    assert len(body) > 16 * 2**20
    listed = cluster.inside(Reader(host, seconds=60).everything)
    assert sum(each.health == "critical" for each in listed) == CRITICAL
    node = drain.Node(host, None, api.Answer(api.OK, {}), {"own": {"Service": "web"}})
    assert cluster.inside(lambda: drain.last_instances(node, ["own"])) == []


def cut_off() -> tuple[int, bytes]:
    raise http.UnreadableError("the answer is cut off")


UNUSABLE = pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (cut_off, "the answer is cut off"),
        (lambda: (200, b'[{"Node": '), "the answer is not JSON"),
        (lambda: (429, b"too many concurrent connections"), "too many concurrent connections"),
    ],
    ids=["cut off", "not JSON", "refused"],
)


@UNUSABLE
def test_an_unusable_answer_is_no_empty_list(host: FakeHost, monkeypatch, capsys, answer, reason: str) -> None:
    monkeypatch.setattr(api, "exchange", lambda *_, **__: answer())
    known = load_host(str(host.root))
    for read in (
        Reader(known).everything,
        lambda: Client(known).items("agent/members"),
        lambda: maintenance.read(known, None),
        lambda: drain.read_node(known),
    ):
        with pytest.raises(Failure, match=reason):
            read()
    node = drain.Node(known, None, api.Answer(api.OK, {}), {"own": {"Service": "web"}})
    assert drain.last_instances(node, ["own"]) == ["web"]
    assert reason in capsys.readouterr().err


@UNUSABLE
@pytest.mark.parametrize("path", ["agent/self", "agent/checks", "status/leader"])
def test_check_reports_any_unusable_answer(healthy: HealthyHost, monkeypatch, capsys, path, answer, reason) -> None:
    command = in_process(healthy, monkeypatch, capsys)
    usual = api.exchange
    monkeypatch.setattr(
        api, "exchange", lambda at, sent, *_, **__: answer() if sent.path == f"/v1/{path}" else usual(at, sent)
    )
    (line,) = (each for each in json.loads(command("check", "--json", code=2))["links"] if each["name"] == "api")
    assert (line["state"], line["text"].endswith(reason)) == ("broken", True), line


FAILED = pytest.mark.parametrize(
    ("answer", "reason"),
    [((0, b""), "does not answer"), ((403, b"ACL not found"), "ACL not found"), ((500, b"rpc error"), "rpc error")],
    ids=["silent", "forbidden", "error"],
)


def answer_with(monkeypatch, failure: tuple[int, bytes], usual: dict[str, object]) -> None:
    """Let the agent answer these paths as usual, and all others with the failure."""
    monkeypatch.setattr(
        api, "fetch", lambda _, path, **__: (200, json.dumps(usual[path]).encode()) if path in usual else failure
    )


@FAILED
def test_a_failed_query_does_not_mean_that_nothing_is_drained(host: FakeHost, monkeypatch, answer, reason) -> None:
    answer_with(monkeypatch, answer, {})
    with pytest.raises(Failure, match=reason):
        maintenance.read(load_host(str(host.root)), None)


@FAILED
def test_a_server_does_not_leave_while_its_peers_are_unknown(host: FakeHost, monkeypatch, answer, reason) -> None:
    answer_with(monkeypatch, answer, {"status/leader": "10.0.0.1:8300"})
    with pytest.raises(Failure, match=reason):
        quorum.require_quorum_without(Client(load_host(str(host.root))), "10.0.0.1:8300", [])


@FAILED
def test_a_backup_does_not_record_a_cluster_without_servers(host: FakeHost, monkeypatch, answer, reason) -> None:
    answer_with(monkeypatch, answer, {"agent/self": {}})
    with pytest.raises(Failure, match=reason):
        backups._manifest(load_host(str(host.root)))


def test_the_removal_of_a_server_asks_again_for_its_peers(host: FakeHost, monkeypatch) -> None:
    usual = {"status/leader": "10.0.0.2:8300"}
    answer_with(monkeypatch, (500, b"rpc error"), usual)
    monkeypatch.setattr(quorum.time, "sleep", lambda _: usual.update({"status/peers": ["10.0.0.2:8300"]}))
    quorum.remove(Client(load_host(str(host.root))), "10.0.0.1:8300")
    assert "status/peers" in usual


@FAILED
def test_a_restore_goes_on_and_says_that_names_may_be_taken(host, monkeypatch, capsys, answer, reason) -> None:
    """The snapshot may have replaced the token."""
    known = load_host(str(host.root))
    answer_with(monkeypatch, answer, {"agent/members": []})
    monkeypatch.setattr(snapshot, "unblocked", lambda *_: contextlib.nullcontext(Client(known)))
    monkeypatch.setattr(snapshot, "upload", lambda *_: None)
    restoration._load(known, SimpleNamespace(snapshot=None, size=0))
    assert reason in capsys.readouterr().err


@UNUSABLE
@pytest.mark.parametrize("has_raft", [False, True])
def test_leave_does_not_take_a_busy_agent_for_a_stopped_one(host, monkeypatch, has_raft, answer, reason) -> None:
    monkeypatch.setattr(api, "exchange", lambda *_, **__: answer())
    with pytest.raises(Failure, match=reason):
        retirement._leave(load_host(str(host.root)), lambda _: None, has_raft=has_raft)


@UNUSABLE
def test_unknown_services_are_not_reported_as_gone(host: FakeHost, monkeypatch, answer, reason) -> None:
    monkeypatch.setattr(api, "exchange", lambda *_, **__: answer())
    monkeypatch.setattr(engine, "is_stopped", lambda _: True)
    for command in (forget.main, lambda found: services.main(found, is_json=False)):
        with pytest.raises(Failure, match=reason):
            command(load_host(str(host.root)))
