"""No task changes a host of another fleet or cluster; the real tasks on fake hosts."""

from functools import partial

import pytest

from pyinfra_deploy.facts import RECORD
from pyinfra_deploy.record.revision import record_in
from tests.support.simulation.events import Command
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.scripts import Scripts
from tests.support.simulation.seam import current_deploy

TASKS = [
    *(Command(action=each) for each in ("deploy", "rollback", "remove", "rotate")),
    Command(action="deploy", dry=True),
]


def passed(result):
    assert result.code == 0, result.text
    return result.text


def refused(fleet, command=TASKS[0]):
    before = fleet.world.snapshot()
    result = fleet.run(command)
    assert result.code == 1, result.text
    assert fleet.world.snapshot() == before
    assert "check the address of" in result.text
    assert "leave" not in result.text
    return result.text


def record(fleet, host):
    return record_in(fleet.hosts[host].read(RECORD))


def deployed(directory, name="production"):
    fleet = SimulatedFleet(directory)
    fleet.name_fleet(name)
    passed(fleet.deploy())
    return fleet


@pytest.mark.parametrize(
    ("names", "line"),
    [
        (
            ("production", "staging"),
            'a belongs to the fleet "production", but staging.py describes the fleet "staging"',
        ),
        (("", ""), "a (Consul servers: 192.0.2.1:8300) is in another cluster than t1 (Consul servers: 192.0.2.4:8300)"),
    ],
)
def test_a_foreign_client_stops_every_task_unless_it_is_left_out(tmp_path, monkeypatch, names, line):
    staging = deployed(tmp_path, names[0]).second_fleet(names[1])
    passed(staging.deploy())
    staging.release()
    staging.add_host("a")
    real = current_deploy().real
    monkeypatch.setattr(real, "Asked", partial(real.Asked, force=True))
    for command in (*TASKS, Command(action="deploy", allow=("production:rename-fleet",))):
        assert f"refused: {line}" in refused(staging, command)
    before = staging.hosts["a"].copy()
    for task in (staging.deploy, staging.deploy, staging.rollback):
        assert f"warning: {line}; it is ignored" in passed(task(limit="t1,x"))
    assert staging.hosts["a"] == before
    assert record(staging, "a").revision.id not in record(staging, "x").revision.ancestors


def test_a_foreign_server_makes_no_token_for_a_new_host(tmp_path):
    staging = deployed(tmp_path).second_fleet()
    staging.slip("t1", "s1")
    for limit in ("", "x"):
        assert "--allow" not in refused(staging, Command(action="deploy", limit=limit, allow=("db",)))


def test_a_cluster_by_hand_is_known_by_its_servers(tmp_path, monkeypatch):
    staging = deployed(tmp_path, "").second_fleet("")
    passed(staging.deploy())
    staging.slip("t1", "s1")
    monkeypatch.setattr(Scripts, "read_member", lambda *_: "")
    for host in ("t1", "x"):
        staging.project.more_data[host] = {"cdh_secure_cluster": False}
    assert "refused: t1 (Consul servers: 192.0.2.1:8300) is in another cluster than x" in refused(staging)


def test_a_new_name_needs_the_former_one_also_for_a_host_that_gets_it_later(tmp_path):
    fleet = deployed(tmp_path)
    fleet.name_fleet("live")
    for limit in ("s1,a", ""):
        assert "run: cdh deploy --inventory fleet.py --allow production:rename-fleet" in refused(fleet)
        passed(fleet.deploy(limit=limit, allow=("production:rename-fleet",)))
    assert {record(fleet, host).fleet for host in fleet.hosts} == {"live"}


def test_an_inventory_without_a_name_changes_no_named_host_and_gets_the_line_to_add(tmp_path):
    fleet = deployed(tmp_path)
    fleet.name_fleet("")
    fleet.release()
    for command in (*TASKS, Command(action="deploy", allow=("production:rename-fleet",))):
        text = refused(fleet, command)
        assert 'refused: a belongs to the fleet "production", but fleet.py gives it no cdh_fleet' in text
        assert 'add to the data of its hosts: "cdh_fleet": "production"' in text
    fleet.name_fleet("production")
    assert "warning" not in passed(fleet.deploy())


def test_a_host_that_has_left_and_was_removed_moves_without_its_record(tmp_path):
    fleet = deployed(tmp_path)
    staging = fleet.second_fleet()
    passed(staging.deploy())
    host = fleet.hosts["a"]
    fleet.world.cluster.prune(host)
    host.role = host.cluster = ""
    staging.add_host("a")
    refused(staging, Command(action="deploy", allow=("production:rename-fleet",)))
    passed(fleet.remove(limit="a"))
    passed(staging.deploy())
    assert record(fleet, "a").fleet == "staging"
    assert [list(each.holders) for each in record(fleet, "a").data] == [["t1"]]


def test_a_copy_of_the_inventory_gets_a_warning(tmp_path):
    fleet = deployed(tmp_path)
    fleet.project.inventory = "staging.py"
    assert "warning: s1, a, b were last deployed with fleet.py, not with staging.py" in passed(fleet.deploy())


def test_the_check_costs_an_unchanged_deploy_no_round_trip(tmp_path, monkeypatch):
    fleet = deployed(tmp_path)
    passed(fleet.deploy())
    passed(fleet.deploy())
    checked = fleet.world.trace.round_trips
    monkeypatch.setattr("pyinfra_deploy.executing.admission.Admission.checking", lambda _, steps: steps())
    monkeypatch.setattr("pyinfra_deploy.executing.admission.Admission.refusal", lambda _: None)
    passed(fleet.deploy())
    assert fleet.world.trace.round_trips == checked
