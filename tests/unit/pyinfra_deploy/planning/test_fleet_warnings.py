"""The warnings of the deploy and the status, and the plan of a removal, on fake hosts."""

import shlex

import pytest

from consul_docker_host.core.run import TERMINAL
from pyinfra_deploy.observing.unlisted import ALIVE, FAILED, Node, member_warning, unlisted
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.fleet_warnings import differing_versions
from pyinfra_deploy.planning.hosts import Fleet, Observed, Target
from tests.support.simulation.builds import PACKAGE
from tests.support.simulation.fleet import SimulatedFleet

LEFT = 3
EVERYTHING = ("db", "shop", "consul")


def warnings(result, code=0):
    assert result.code == code, result.text
    return result.report.get("plan", result.report)["warnings"]


def codes(result, code=0):
    return [(each["code"], *each["hosts"]) for each in warnings(result, code)]


@pytest.fixture
def fleet(tmp_path):
    fleet = SimulatedFleet(tmp_path, servers=3)
    assert not warnings(fleet.deploy(json=True))
    return fleet


def test_a_host_that_is_deleted_from_the_inventory_is_named(fleet):
    del fleet.project.placement["b"]
    login = f"ssh {fleet.hosts['b'].address}"
    for task, options in ((fleet.deploy, {}), (fleet.deploy, {"dry": True}), (fleet.status, {})):
        for limit in ("", "a"):
            (warning,) = warnings(task(json=True, limit=limit, **options))
            assert warning["commands"] == [f"{login} consul-docker-host leave", f"{login} apt-get remove -y {PACKAGE}"]
        assert task(**options).stdout.count("which serves shop") == 1
    fleet.host_down("b")
    (warning,) = warnings(fleet.deploy(json=True))
    assert warning["commands"] == ["ssh s1 consul-docker-host consul force-leave -prune b"]


def test_of_idle_members_only_a_server_is_named(fleet):
    fleet.move_application("shop", "a")
    assert not warnings(fleet.deploy(json=True))
    del fleet.project.placement["b"], fleet.project.placement["s3"]
    assert [each["subject"] for each in warnings(fleet.status(json=True))] == ["s3"]


def test_versions_differ_until_a_deploy_evens_them_out(fleet):
    fleet.release()
    assert codes(fleet.deploy(limit="servers", dry=True, json=True)) == [("hosts-behind", "a", "b")]
    for _ in range(2):
        assert "--limit leaves 2 hosts behind" in fleet.deploy(limit="servers").stdout
    assert "status failed: a, b are different from the inventory" in fleet.status().stdout
    dist = (fleet.directory / "dist").rename(fleet.directory / "aside")
    assert codes(fleet.status(json=True)) == [("different-versions", "a", "b")]
    dist.rename(fleet.directory / "dist")
    assert not warnings(fleet.deploy(dry=True, json=True))
    assert not warnings(fleet.deploy(json=True))


def test_neither_an_rpm_nor_a_group_with_its_own_package_differs():
    hosts = {"a": {}, "b": {}, "c": {"cdh_packages": "other"}}
    assert not list(differing_versions(hosts, {"a": "1.0.0", "b": "1.0.0-1", "c": "2.0.0"}))


def test_an_application_runs_nowhere_until_the_package_drops_it(fleet):
    fleet.move_application("shop", "")
    assert codes(fleet.deploy(json=True)) == [("runs-nowhere", "a", "b")]
    assert codes(fleet.deploy(json=True)) == codes(fleet.status(json=True)) == [("runs-nowhere",)]
    fleet.remove_application("shop")
    assert not warnings(fleet.deploy(json=True))


@pytest.mark.parametrize(
    ("state", "agent", "statuses", "named"),
    [
        (State.PLANNED, {"node": "n0"}, [ALIVE, LEFT, FAILED], ["n2"]),
        (State.PLANNED, {}, [ALIVE], ["n0"]),
        (State.UNREACHABLE, {}, [ALIVE], []),
        (State.UNREACHABLE, {}, [FAILED, ALIVE], ["n1"]),
    ],
)
def test_a_host_with_an_alias_is_never_named(state, agent, statuses, named):
    seen = Observed(compared=Outcome(host="alias", state=state), agent=agent)
    fleet = Fleet(targets={"alias": Target()}, observed={"alias": seen})
    nodes = [Node(name=f"n{n}", address=f"192.0.2.{n}", is_server=False, status=at) for n, at in enumerate(statuses)]
    assert [each.name for each in unlisted(fleet, {"alias": {}}, nodes)] == named


def test_a_node_name_survives_both_shells():
    node = Node(name="old web", address="192.0.2.9", is_server=True, status=FAILED)
    fleet = Fleet(targets={"s": Target(is_server=True)}, observed={})
    (line,) = member_warning(node, fleet, {"s": {}}, "s").commands
    assert shlex.split(" ".join(shlex.split(line)))[-1] == node.name


@pytest.mark.parametrize(
    ("limit", "expected"),
    [
        ("a", []),
        ("a,b", ["last-instance"]),
        ("s2", ["servers-removed"]),
        ("s2,s3", ["quorum-lost"]),
        ("", ["only-copy-stops", "last-instance", "quorum-lost"]),
    ],
)
def test_a_removal_names_its_risks_and_goes_on_if_they_are_allowed(fleet, limit, expected):
    result = fleet.remove(limit=limit, json=True, allow=EVERYTHING)
    found = [*result.report["plan"]["risks"], *warnings(result)]
    assert [each["code"] for each in found] == [*expected, "kept-packages"]


@pytest.mark.parametrize(
    ("name", "typed", "limit", "asks", "removes"),
    [
        (True, "\n", "", True, False),
        (True, "yes\n", "", True, True),
        (True, "\n", "a", False, True),
        (True, None, "", False, True),
        (False, "\n", "", False, True),
    ],
)
def test_only_the_removal_of_a_whole_named_fleet_asks(tmp_path, monkeypatch, name, typed, limit, asks, removes):
    fleet = SimulatedFleet(tmp_path)
    if name:
        fleet.name_fleet("live")
    fleet.deploy()
    if typed:
        (tmp_path / "terminal").write_text(typed)
        monkeypatch.setenv(TERMINAL, str(tmp_path / "terminal"))
    result = fleet.remove(limit=limit, allow=EVERYTHING)
    before, question, _ = result.stdout.partition('Type "yes"')
    assert "shop stops" in before
    assert bool(question) == asks
    assert (result.code, fleet.versions()["a"]) == ((0, "") if removes else (1, "1.0.0"))


@pytest.mark.parametrize("name", ["staging", ""])
def test_a_slip_into_another_fleet_never_advises_to_retire_its_members(fleet, name):
    fleet.name_fleet("live")
    fleet.deploy()
    staging = fleet.second_fleet(name=name)
    staging.deploy()
    staging.slip("t1", "s1")
    for result in (staging.status(), staging.deploy()):
        assert "lacks the member" not in result.text


def test_an_unchanged_deploy_asks_only_one_host_for_the_members(fleet, monkeypatch):
    fleet.deploy()  # completes the record
    fleet.deploy()
    trips = dict(fleet.world.trace.round_trips)
    monkeypatch.setattr("pyinfra_deploy.executing.rollout.inventory_warnings", lambda *_: ())
    fleet.deploy()
    assert [host for host, count in fleet.world.trace.round_trips.items() if count != trips[host]] == ["s1"]
