"""No task changes anything while a host has a package of a release before 0.6.0, and each prints the upgrade."""

import shlex

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.support.observing import reading
from tests.support.simulation.agent import Agent
from tests.support.simulation.events import Command
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.scripts import Scripts
from tests.unit.kit import fake_program, path_with
from tests.unit.pyinfra_deploy.ssh.test_session import as_it_should_be, fake, plan

COMMAND = "/usr/bin/consul-docker-host"
REASON = "a has a package of a release before 0.6.0"


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    """Return a deployed fleet in which host a has an old package, and in which nobody may take the lock."""
    made = SimulatedFleet(tmp_path, rpm="b")
    assert made.deploy().code == 0
    made.release()
    assert made.deploy().code == 0
    monkeypatch.setattr(Scripts, "read_old_package", lambda self: self.host.name == "a" and "old")
    monkeypatch.setattr(Agent, "lock", lambda *_: pytest.fail("the lock was taken"))
    return made


def refusal(fleet, command):
    before = fleet.world.snapshot()
    result = fleet.run(command)
    assert (result.code, fleet.world.snapshot()) == (1, before), result.text
    return result


@pytest.mark.parametrize("options", [{}, {"dry": True}, {"limit": "a"}, {"limit": "s1,b"}], ids=str)
@pytest.mark.parametrize("has_release", [False, True])
def test_a_deploy_changes_no_host_and_prints_the_upgrade(fleet, options, has_release):
    if has_release:
        fleet.release()
    text = refusal(fleet, Command(action="deploy", **options)).text
    file = f"acme_{fleet.project.build.version}_all.deb"
    assert f"refused: {REASON}" in text
    assert f"ssh a 'cat >{file}' <dist/{file} && ssh a apt-get install -y ./{file}\n" in text


@pytest.mark.parametrize("action", ["deploy", "rollback", "remove"])
def test_the_json_has_the_upgrade(fleet, action):
    report = refusal(fleet, Command(action=action, json=True)).report
    assert REASON in report["stopped"]
    assert "ssh a apt-get install -y ./acme_" in report["stopped"]


def test_a_rotation_replaces_no_secret_and_prints_the_upgrade(fleet):
    text = refusal(fleet, Command(action="rotate")).text
    assert f"refused: {REASON}" in text
    assert "ssh a apt-get install -y ./acme_" in text


def test_the_status_shows_the_upgrade_and_the_other_hosts(fleet):
    rows = {row["host"]: row for row in refusal(fleet, Command(action="status", json=True)).report["hosts"]}
    assert {name: row["health"] for name, row in rows.items()} == {"s1": "ok", "a": "unknown", "b": "ok"}
    assert "apt-get install -y ./acme_" in rows["a"]["reason"]


def test_each_old_host_gets_the_command_of_its_package_manager(fleet, monkeypatch):
    monkeypatch.setattr(Scripts, "read_old_package", lambda self: self.host.name != "s1" and "old")
    fleet.project.more_data["b"] = {"ssh_user": "admin", "_sudo": True}
    text = refusal(fleet, Command(action="deploy")).text
    file = f"acme-{fleet.hosts['b'].package_version}.noarch.rpm"
    assert f"ssh admin@b 'cat >{file}' <dist/{file} && ssh -t admin@b sudo dnf install -y ./{file}\n" in text
    assert "ssh a apt-get install" in text


@pytest.mark.parametrize(
    ("manager", "step"),
    [
        ("deb", "apt-get update && apt-get install -y consul-docker-host=1.2.0"),
        ("rpm", "dnf install -y --refresh consul-docker-host-1.2.0"),
        ("rpm zypper", "zypper refresh && zypper install -y consul-docker-host-1.2.0"),
    ],
)
def test_a_users_own_deploy_stops_with_the_upgrade_from_the_repository(tmp_path, manager, step):
    (tmp_path / "key.asc").write_text("-----BEGIN PGP PUBLIC KEY BLOCK-----\n")
    data = {"cdh_repository_url": "https://packages.example", "cdh_repository_key": str(tmp_path / "key.asc")}
    answers = as_it_should_be() | {"read_old_package": "old", "read_installed": [manager, "7.0.0"]}
    outcome = plan({"@fake/a": fake(tmp_path, answers, cdh_version="1.2.0", **data)}, dry=False)["@fake/a"]
    assert (outcome.is_good, outcome.changed) == (False, ())
    assert outcome.reason.endswith(f"run there as root: {step}")


@pytest.mark.parametrize(
    ("root", "registered", "answer"),
    [
        pytest.param(ROOT, COMMAND, "", id="this release"),
        pytest.param(None, COMMAND, "old\n", id="old release"),
        pytest.param(None, "*", "", id="damaged package"),
        pytest.param(None, "none", "", id="no package"),
    ],
)
@pytest.mark.parametrize("database", ["dpkg-query", "rpm"])
def test_an_old_package_is_known_by_its_files(tmp_path, root, registered, answer, database):
    for name in ("dpkg-query", "rpm"):
        paths = registered if name == database else "none"
        fake_program(tmp_path / "bin", name, f'case "$2" in {paths}) ;; *) exit 1 ;; esac')
    if registered != "none":
        fake_program(tmp_path / "usr/bin", "consul-docker-host", "")
    environment = {"PATH": path_with(tmp_path / "bin"), "CONSUL_DOCKER_HOST_ROOT": str(tmp_path)}
    if root:
        (tmp_path / "usr/lib").mkdir(parents=True)
        (tmp_path / "usr/lib/consul-docker-host").symlink_to(root)
    assert run(shlex.split(reading("read_old_package")), env=environment).stdout == answer
