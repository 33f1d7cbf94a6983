"""The gossip key of a new cluster: who gets one, who certainly does not, and where it lies."""

import base64
import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from consul_docker_host.core.invocation import Invocation, started_as
from pyinfra_deploy.clusters import new_key
from pyinfra_deploy.clusters.new_key import key_file, make_keys, use_made_keys, write_key
from pyinfra_deploy.inventory.data import mistakes
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.agent import Reply
from pyinfra_deploy.steps import cluster_kind
from tests.unit.pyinfra_deploy.kit import stop_of

SERVER = {"cdh_role": "server", "cdh_bootstrap_expect": 1}
RUNS = ["runs Consul", "has data of Consul in /opt/consul"]
SILENT = "does not answer"


@pytest.fixture
def told() -> list[str]:
    """Give the lines that the operator sees."""
    return []


def made(
    monkeypatch: pytest.MonkeyPatch,
    hosts: dict[str, dict[str, Any]],
    inventory: Path,
    told: list[str],
    *,
    answers: dict[str, tuple[list[str], object]] | None = None,
    everyone: dict[str, dict[str, Any]] | None = None,
    dry: bool = False,
) -> str:
    """Make the keys of hosts that answer so; those in neither table are new, those with SILENT cannot be reached."""

    def ask(asked: dict[str, Any], question: Any, _tell: object) -> tuple[dict[str, Any], tuple[Outcome, ...]]:
        silent = [name for name in asked if (answers or {}).get(name, ([], ""))[1] == SILENT]
        faults = tuple(Outcome(host=name, state=State.UNREACHABLE) for name in silent)
        return {name: answer(name, question) for name in asked if name not in silent}, faults

    def answer(name, question):
        signs, membership = (answers or {}).get(name, ([], ""))

        def request(_action):
            if isinstance(membership, AssertionError):
                raise membership
            return Reply(state=membership)

        monkeypatch.setattr(cluster_kind, "observe", lambda: SimpleNamespace(signs=signs))
        monkeypatch.setattr(cluster_kind, "request", request)
        return question()

    monkeypatch.setattr(new_key, "ask", ask)
    # test_safe_defaults.py tests the refusal of new hosts without a key.
    monkeypatch.setattr(new_key, "new_without_key", lambda _hosts, _tell: [])
    tell, say = (lambda _host, _step: None), told.append
    return stop_of(make_keys, hosts, everyone or hosts, inventory, dry=dry, tell=tell, say=say)


def test_a_new_cluster_gets_a_key_that_the_next_deploy_finds(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str]
) -> None:
    inventory = tmp_path / "fleet.py"
    hosts: dict[str, dict[str, Any]] = {"s": {**SERVER}, "c": {}}
    assert made(monkeypatch, hosts, inventory, told) == ""
    path = tmp_path / "gossip-keys" / "fleet.key"
    assert told[0] == f"made the gossip key of the new cluster: {path}"
    assert len(base64.b64decode(path.read_text(), validate=False)) == 32
    assert (path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    for data in hosts.values():
        assert data["cdh_gossip_key"] == str(path)
        assert mistakes("host", data) == []
    later: dict[str, dict[str, Any]] = {"s": {**SERVER}, "c": {}, "far": {"cdh_datacenter": "far"}}
    use_made_keys(later, inventory)
    assert [data.get("cdh_gossip_key") for data in later.values()] == [str(path), str(path), None]


@pytest.mark.needs("git")
def test_git_takes_no_key(tmp_path: Path) -> None:
    write_key(key_file(tmp_path / "fleet.py", ""))
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    output = subprocess.run(["git", "-C", tmp_path, "status", "--porcelain"], check=True, capture_output=True)
    assert output.stdout == b""


def test_every_datacenter_has_a_key_of_its_own(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str]
) -> None:
    far = {"cdh_datacenter": "far"}
    hosts: dict[str, dict[str, Any]] = {"s": {**SERVER}, "f": {**SERVER, **far}, "c": {**far}}
    assert made(monkeypatch, hosts, tmp_path / "fleet.py", told) == ""
    one, other = hosts["s"]["cdh_gossip_key"], hosts["f"]["cdh_gossip_key"]
    assert Path(one).read_text() != Path(other).read_text()
    assert hosts["c"]["cdh_gossip_key"] == other
    assert told[2].startswith("far: made the gossip key of the new cluster: ")


@pytest.mark.parametrize(
    "hosts",
    [
        {"c": {}},
        {"s": {"cdh_role": "server"}},
        {"s": {**SERVER, "cdh_gossip_key": "secrets/gossip.key"}},
        {"s": {**SERVER}, "c": {"cdh_open_gossip": True}},
    ],
    ids=["founds no cluster", "joins one", "has a key", "is to be open"],
)
def test_others_are_not_asked(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str], hosts: dict[str, dict[str, Any]]
) -> None:
    before = {name: dict(data) for name, data in hosts.items()}
    assert made(monkeypatch, hosts, tmp_path / "fleet.py", told, answers={"s": (RUNS, "member")}) == ""
    assert (told, hosts, list(tmp_path.iterdir())) == ([], before, [])


@pytest.mark.parametrize(
    ("answers", "reason"),
    [
        ({"s": (RUNS, "")}, "s runs Consul"),
        ({"s": (RUNS, "member")}, "s runs Consul"),
        ({"s": (RUNS, "unusable")}, "s runs Consul"),
        ({"c": (RUNS[1:], "")}, "c has data of Consul in /opt/consul"),
        ({"s": ([], SILENT)}, "server s does not answer, and may have a cluster"),
    ],
)
def test_a_host_that_may_have_a_cluster_gets_none(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    told: list[str],
    answers: dict[str, tuple[list[str], object]],
    reason: str,
) -> None:
    hosts: dict[str, dict[str, Any]] = {"s": {**SERVER}, "c": {}}
    assert made(monkeypatch, hosts, tmp_path / "fleet.py", told, answers=answers) == ""
    assert told == [f"gossip is not encrypted; no key is made, because {reason}"]
    assert ("cdh_gossip_key" in hosts["s"], list(tmp_path.iterdir())) == (False, [])


def test_the_clients_of_a_running_cluster_are_not_asked(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str]
) -> None:
    hosts: dict[str, dict[str, Any]] = {"c": {}, "s": {**SERVER}}
    answers: dict[str, tuple[list[str], object]] = {"s": (RUNS, "member"), "c": ([], AssertionError("asked"))}
    assert made(monkeypatch, hosts, tmp_path / "fleet.py", told, answers=answers) == ""
    assert told == ["gossip is not encrypted; no key is made, because s runs Consul"]


def test_a_baked_agent_that_waits_for_its_servers_has_no_cluster(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str]
) -> None:
    hosts: dict[str, dict[str, Any]] = {"s": {**SERVER}, "c": {}}
    answers: dict[str, tuple[list[str], object]] = {"s": (RUNS, "alone"), "c": ([], SILENT)}
    assert made(monkeypatch, hosts, tmp_path / "fleet.py", told, answers=answers) == ""
    assert hosts["s"]["cdh_gossip_key"]


def test_a_server_that_limit_leaves_out_may_have_a_cluster(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str]
) -> None:
    everyone: dict[str, dict[str, Any]] = {"s": {**SERVER}, "t": {**SERVER}, "far": {**SERVER, "cdh_datacenter": "far"}}
    hosts = {"s": everyone["s"]}
    assert made(monkeypatch, hosts, tmp_path / "fleet.py", told, everyone=everyone) == ""
    assert told[0].endswith("because --limit leaves out server t, which may have a cluster")


def test_a_plan_makes_no_file(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str]) -> None:
    assert made(monkeypatch, {"s": {**SERVER}}, tmp_path / "fleet.py", told, dry=True) == ""
    assert told == [f"a gossip key would be made for the new cluster: {tmp_path}/gossip-keys/fleet.key"]
    assert list(tmp_path.iterdir()) == []


def test_a_key_that_cannot_be_written_stops_the_deploy(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, told: list[str]
) -> None:
    (tmp_path / "gossip-keys").write_text("a file in the way")
    why = made(monkeypatch, {"s": {**SERVER}}, tmp_path / "fleet.py", told)
    assert why.startswith(f"{tmp_path}/gossip-keys/fleet.key: ")
    assert why.endswith("set cdh_gossip_key to a file with a key of yours (consul keygen)")
    assert told == []


@pytest.mark.parametrize(
    ("data", "stored"),
    [
        ({}, "fleet.key"),
        ({}, "fleet-eu-1.key"),
        ({"cdh_datacenter": "eu-1"}, "fleet-eu-1.key"),
        ({"cdh_datacenter": "dc1"}, "fleet.key"),
    ],
)
def test_a_stored_key_is_found_in_a_project_with_its_own_datacenter(tmp_path, data, stored):
    (tmp_path / "cdh.toml").write_text('[consul]\ndatacenter = "eu-1"\n')
    new_key.write_key(tmp_path / "gossip-keys" / stored)
    hosts = {"a": dict(data), "b": {"cdh_datacenter": "us-1"}}
    with started_as(Invocation(command="cdh", project=tmp_path)):
        new_key.use_made_keys(hosts, tmp_path / "fleet.py")
        assert len(by_datacenter({"a": {}, "b": {"cdh_datacenter": "eu-1"}})) == 1
    assert hosts["a"]["cdh_gossip_key"] == str(tmp_path / "gossip-keys" / stored)
    assert "cdh_gossip_key" not in hosts["b"]
