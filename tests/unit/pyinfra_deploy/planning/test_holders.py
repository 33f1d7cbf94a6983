"""The fleet remembers where an application's data is, whatever becomes of that host."""

import pytest

from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.stored import deploy_with_history_only
from tests.unit.pyinfra_deploy.executing.test_rollback_histories import ends

EMPTY = "db:data-left-behind"
OUTDATED = "db:outdated-data"


def refused(fleet, **options):
    """Return what --allow would need for a deploy that must change nothing."""
    before = fleet.world.snapshot()
    result = fleet.deploy(json=True, **options)
    assert (result.code, fleet.world.snapshot()) == (1, before)
    (risk,) = (each for each in result.report["plan"]["risks"] if each["verdict"] == "refused")
    assert result.stderr.endswith(f"--allow {risk['allow']}\n")
    return risk["allow"]


def deployed(directory, deploy=SimulatedFleet.deploy):
    """Return a fleet whose database is on the client a."""
    made = SimulatedFleet(directory)
    made.move_application("db", "a")
    ends(0, deploy(made))
    return made


@pytest.fixture
def fleet(tmp_path):
    return deployed(tmp_path)


def lose(fleet, host):
    fleet.host_down(host)
    fleet.prune(host)


def stop(fleet):
    fleet.move_application("db", "")
    ends(0, fleet.deploy(allow=("db:only-copy-stops",)))


def move(fleet, source, target):
    """Move the database as the manual does."""
    stop(fleet)
    fleet.copy_volume("db", source, target)
    fleet.move_application("db", target)
    ends(0, fleet.deploy())


def test_a_replacement_starts_empty_only_when_that_risk_is_allowed(fleet):
    lose(fleet, "a")
    fleet.replace_host("a")
    text = fleet.deploy().text
    assert "db would start on a without its data, which was last on a, a host that has been replaced" in text
    assert "The database's host is lost" in text
    assert refused(fleet, allow=(OUTDATED,)) == EMPTY
    ends(0, fleet.deploy(allow=(EMPTY,)))
    lose(fleet, "a")
    fleet.replace_host("a")
    assert refused(fleet, limit="a") == EMPTY
    ends(0, fleet.deploy(allow=("db",)))


def test_the_memory_outlasts_deploys_and_rollbacks_without_the_host(fleet):
    lose(fleet, "a")
    fleet.delete_host("a")
    fleet.release()
    ends(0, fleet.deploy())
    ends(0, fleet.rollback())
    fleet.add_host("c", "db")
    assert refused(fleet) == EMPTY


def test_a_fleet_without_a_record_learns_it_from_an_unchanged_deploy(tmp_path):
    fleet = deployed(tmp_path, deploy_with_history_only)
    assert "plan: change nothing" in ends(0, fleet.deploy())
    lose(fleet, "a")
    fleet.replace_host("a")
    assert refused(fleet) == EMPTY


@pytest.mark.parametrize("event", [stop, lambda fleet: fleet.host_down("b"), lambda _fleet: None])
def test_the_copy_from_before_a_move_is_outdated(fleet, event):
    move(fleet, "a", "b")
    event(fleet)
    fleet.move_application("db", "a")
    assert refused(fleet, allow=(EMPTY,)) == OUTDATED


def test_a_database_moves_back_once_its_former_copy_is_deleted(fleet):
    move(fleet, "a", "b")
    fleet.delete_volume("db", "a")
    move(fleet, "b", "a")


def test_a_host_that_was_given_up_does_not_take_over_again(fleet):
    lose(fleet, "a")
    fleet.move_application("db", "b")
    ends(0, fleet.deploy(limit="b", allow=(EMPTY,)))
    fleet.host_up("a")
    fleet.move_application("db", "a")
    assert refused(fleet) == OUTDATED
    fleet.move_application("db", "b")
    ends(0, fleet.deploy())


def test_a_holder_whose_volume_is_gone_does_not_start_empty(fleet):
    stop(fleet)
    fleet.delete_volume("db", "a")
    fleet.move_application("db", "a")
    assert refused(fleet) == EMPTY


def test_a_holder_is_the_same_after_a_removal(fleet):
    ends(0, fleet.remove(limit="a", allow=("db",)))
    ends(0, fleet.deploy())


@pytest.mark.parametrize("hosts", ["a,b", "s1,a,b"])
def test_one_of_several_holders_can_be_replaced(fleet, hosts):
    fleet.add_cache(hosts)
    ends(0, fleet.deploy())
    lose(fleet, "b")
    fleet.replace_host("b")
    ends(0, fleet.deploy())
    fleet.add_host("c")
    fleet.move_application("cache", hosts.replace("b", "c"))
    assert "warning" not in ends(0, fleet.deploy())


def test_the_narrow_allowance_accepts_no_emptied_secret(fleet):
    fleet.project.secrets["shop"] = {"API_KEY": ""}
    assert refused(fleet, allow=("shop:data-left-behind",)) == "shop:secret-emptied"


def test_the_first_files_in_a_volume_are_no_reason_for_an_unchanged_deploy_to_write(fleet):
    before = fleet.world.snapshot()
    ends(0, fleet.deploy())
    assert fleet.world.snapshot() == before


def test_a_new_volume_counts_as_filled_until_a_deploy_has_seen_it(fleet):
    ends(0, fleet.remove(limit="a", allow=("db",)))
    fleet.delete_volume("db", "a")
    assert refused(fleet) == EMPTY


def test_the_loss_of_all_holders_is_a_risk(fleet):
    fleet.move_application("db", "a,b")
    ends(0, fleet.deploy(allow=(EMPTY,)))
    for host in "ab":
        lose(fleet, host)
        fleet.replace_host(host)
    assert refused(fleet) == EMPTY


def stop_while_b_is_down(fleet):
    fleet.host_down("b")
    fleet.move_application("db", "")
    ends(0, fleet.deploy(limit="a", allow=("db",)))
    fleet.host_up("b")


@pytest.mark.parametrize("event", [stop_while_b_is_down, lambda fleet: fleet.remove(limit="a", allow=("db",))])
def test_a_copy_that_may_be_from_before_the_stop_is_outdated(fleet, event):
    fleet.copy_volume("db", "a", "b")
    event(fleet)
    fleet.move_application("db", "b")
    assert refused(fleet) == OUTDATED


def test_the_advice_to_retire_a_holder_begins_with_its_data(fleet):
    fleet.delete_host("a")
    assert "or to retire it, first move the data of db, and then run:" in ends(0, fleet.deploy())


def test_an_outdated_copy_and_an_empty_start_each_need_their_own_allowance(fleet):
    move(fleet, "a", "b")
    fleet.move_application("db", "a,s1")
    assert (refused(fleet, allow=(OUTDATED,)), refused(fleet, allow=(EMPTY,))) == (EMPTY, OUTDATED)


def test_a_holder_that_is_down_does_not_excuse_the_loss_of_the_other(fleet):
    fleet.move_application("db", "a,b")
    ends(0, fleet.deploy(allow=(EMPTY,)))
    fleet.host_down("a")
    fleet.replace_host("b")
    assert refused(fleet, limit="b") == EMPTY


def test_no_record_names_an_id_that_its_host_has_not_got(fleet):
    fleet.add_application("queue", "b", has_data=True)
    ends(130, fleet.deploy(interrupt="b write.sh"))
    ends(0, fleet.deploy())


def test_a_server_whose_second_turn_never_came_has_not_started_the_database(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    ends(0, fleet.deploy())
    fleet.remove_application("db")
    fleet.release("shop", fails_on="a")
    ends(1, fleet.deploy(allow=("db:only-copy-stops",)))
    fleet.delete_volume("db", "s1")
    fleet.add_application("db", "s1")
    ends(1, fleet.deploy(allow=(EMPTY,)))
    assert "db" not in fleet.hosts["s1"].containers
    fleet.release("shop")
    assert refused(fleet) == EMPTY
