"""Histories in which the simulation's rules once broke."""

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
