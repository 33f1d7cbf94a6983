"""Histories in which the simulation's rules once broke."""

import pytest

from tests.support.simulation.judged import JudgedFleet


def test_the_plan_names_the_new_secret_of_an_application_that_leaves_a_server(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.move_application("shop", "s1")
    fleet.deploy()
    fleet.change_secret()
    fleet.move_application("shop", "a")
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["last-instance"]
    (server,) = fleet.deploy(allow=("shop",)).report["plan"]["waves"][0]["hosts"]
    assert [(each["action"], each["variables"]) for each in server["applications"]] == [("restarts", ["API_KEY"])]
    assert "shop" in fleet.serving()["a"]


def test_a_new_consul_for_a_client_is_refused_while_all_servers_are_down(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.host_down("s1")
    fleet.upgrade_consul()
    assert "the cluster has no leader" in fleet.deploy(limit="a,b").report["stopped"]


@pytest.mark.parametrize("old", [False, pytest.param(True, marks=pytest.mark.needs("history"))])
def test_a_release_with_caches_can_be_repeated_after_its_rollback(tmp_path, old):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_cache("a,b,s1")
    fleet.deploy(interrupt="a settings-write.sh")
    fleet.rollback(old=old, allow=("cache",))
    assert ("cache" in fleet.hosts["s1"].volumes, "cache" in fleet.serving()["s1"]) == (True, False)
    assert fleet.deploy().code == 0


def test_one_of_two_intended_databases_may_be_replaced(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_host("c", "db")
    fleet.deploy(allow=("db",))
    fleet.replace_host("c")
    assert fleet.deploy().code == 0
