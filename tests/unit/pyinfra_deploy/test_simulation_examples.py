"""Histories in which the simulation's rules once broke."""

import pytest

from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.judged import JudgedFleet
from tests.support.simulation.stored import deploy_with_history_only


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


def test_a_release_with_caches_can_be_repeated_after_its_rollback(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_cache("a,b,s1")
    fleet.deploy(interrupt="a settings-write.sh")
    fleet.rollback(allow=("cache",))
    assert ("cache" in fleet.hosts["s1"].volumes, "cache" in fleet.serving()["s1"]) == (True, False)
    assert fleet.deploy().code == 0


def test_one_of_two_intended_databases_may_be_replaced(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_host("c", "db")
    fleet.deploy(allow=("db",))
    fleet.replace_host("c")
    assert fleet.deploy().code == 0


def test_a_database_that_has_started_without_its_only_holder_is_not_spread_by_intent(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.move_application("db", "a")
    fleet.deploy()
    fleet.follow_advice(0)
    fleet.host_down("a")
    fleet.add_host("c", "db")
    fleet.deploy()
    fleet.follow_advice(0)
    fleet.replace_host("c")
    fleet.host_up("a")
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["data-left-behind"]
    assert fleet.serving()["c"] == {}


def test_a_host_that_has_missed_a_release_does_not_keep_the_others_on_it(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_host("c", "db")
    fleet.deploy()
    fleet.follow_advice(0)
    fleet.release("db")
    fleet.delete_host("c")
    fleet.deploy()
    fleet.add_host("c", "db")
    assert fleet.rollback().code == 0
    assert set(fleet.versions().values()) == {"1.0.0"}


def test_an_interrupted_deploy_without_a_leader_continues_once_the_server_is_back(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.host_down("s1")
    fleet.remove(allow=("shop",))
    assert fleet.deploy(limit="a", interrupt=10).code == 130
    refused = fleet.follow_advice(0)
    assert "the cluster has no leader" in refused.report["stopped"]
    assert "next: bring the servers back" in refused.stderr
    fleet.host_up("s1")
    assert fleet.deploy(limit="a").code == 0


@pytest.mark.parametrize("new", ["s1", "c"])
def test_an_application_that_cannot_be_updated_serves_until_it_has_moved(tmp_path, new):
    fleet = JudgedFleet(tmp_path)
    fleet.add_host("c", "")
    fleet.deploy()
    fleet.rename_variable("shop", "PAY_KEY")
    fleet.install_by_hand("a,b")
    fleet.move_application("shop", new)
    assert fleet.deploy().report["plan"]["waves"][0]["hosts"][0]["host"] == new


def test_an_interrupted_server_with_unapplied_settings_waits_for_the_missing_server(tmp_path):
    fleet = JudgedFleet(tmp_path, servers=3)
    fleet.deploy()
    fleet.host_down("s1")
    fleet.add_application("wiki", "s2")
    assert fleet.deploy(limit="s2", interrupt="s2 install.sh").code == 130
    assert "would cost the cluster its quorum" in fleet.follow_advice(0).report["stopped"]
    fleet.host_up("s1")
    assert fleet.deploy(limit="s2").code == 0


def test_a_secret_is_outdated_although_the_file_of_a_renamed_application_still_has_it(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.rename_application("shop", "wiki")
    fleet.deploy()
    fleet.change_secret("wiki")
    fleet.deploy()
    fleet.check_out(only_secrets=True)
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["outdated-secret"]


def test_a_dry_run_names_the_container_that_an_interrupted_deploy_has_not_replaced(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.release()
    fleet.deploy(interrupt="b apply.sh")
    assert "shop: serves, but its files or secrets have changed" in fleet.deploy(dry=True).stdout


def test_a_rollback_does_not_take_back_a_database_host_that_was_given_up(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.release()
    fleet.host_down("s1")
    fleet.move_application("db", "b")
    fleet.deploy()
    fleet.follow_advice(0)
    fleet.host_up("s1")
    assert fleet.rollback().code == 0
    fleet.add_host("c", "db")
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["data-left-behind"]


def test_one_of_two_database_hosts_that_was_down_during_a_move_returns_without_the_name(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.move_application("db", "a,b")
    fleet.deploy()
    fleet.host_down("b")
    fleet.delete_host("b")
    fleet.move_application("db", "s1")
    assert fleet.deploy(allow=("db", "shop")).code == 0
    fleet.host_up("b")
    assert [name for name, served in fleet.serving().items() if "db" in served] == ["s1"]


def test_a_server_of_another_inventory_is_refused_although_the_own_client_has_no_record(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_staging()
    fleet.staging.remove(limit="x", allow=("shop",))
    assert "refused: t1 (" in fleet.staging_slips("deploy", "t1", "s1", limit="t1").report["stopped"]


def test_a_rollback_leaves_an_abandoned_version_that_was_tried_again_and_has_failed(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.release()
    fleet.deploy()
    fleet.change_secret(mistyped=True)
    fleet.deploy()
    fleet.rollback(to="1.0.0")
    assert fleet.rollback(to="1.1.0").code == 1
    assert "rollback: to acme 1.0.0" in fleet.rollback().stdout


def test_a_secret_is_outdated_although_its_deploy_has_stopped_before_any_host_got_it(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.release("db", fails_on="s1")
    fleet.change_secret()
    assert fleet.deploy().code == 1
    fleet.release("db")
    fleet.change_secret()
    assert fleet.deploy().code == 0
    fleet.check_out(only_secrets=True)
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["outdated-secret"]


def test_a_secret_whose_return_has_stopped_before_any_host_got_it_is_still_outdated(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.change_secret()
    fleet.deploy()
    fleet.check_out()
    fleet.release("db", fails_on="s1")
    assert fleet.deploy(allow=("shop:outdated-secret",)).code == 1
    assert [each["code"] for each in fleet.deploy(limit="a").report["plan"]["risks"]] == ["outdated-secret"]


def test_a_host_that_has_missed_a_downgrade_does_not_make_its_version_an_unfinished_release(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_host("c")
    fleet.release()
    fleet.deploy()
    fleet.check_out()
    assert fleet.deploy(allow=("acme:downgrade",)).code == 0
    fleet.pull()
    assert fleet.rollback().code == 0
    assert set(fleet.versions().values()) == {"1.1.0"}


def test_a_failed_client_is_repeated_before_a_server_gets_the_same_release(tmp_path):
    fleet = JudgedFleet(tmp_path, servers=3)
    fleet.deploy()
    fleet.add_cache("b,s1,s3")
    fleet.move_application("shop", "b,s1,s2")
    fleet.deploy()
    fleet.host_down("s1")
    fleet.add_application("blog", "a,b,s1")
    fleet.release("cache")
    fleet.release("shop", fails_on="*")
    assert fleet.deploy(limit="s2,s3,a,b").code == 1
    assert fleet.serving()["s2"] == {"shop": "1.0.0"}


def test_a_rollback_to_the_present_version_does_not_finish_an_interrupted_move(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.move_application("shop", "b")
    fleet.deploy(interrupt="a apply.sh")
    assert fleet.rollback(to="1.0.0").code == 0
    assert fleet.serving()["a"] == {"shop": "1.0.0"}


def test_a_copy_from_before_the_removal_of_a_database_is_outdated_when_it_is_added_again(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.copy_volume("db", "s1", "b")
    fleet.remove_application("db")
    assert fleet.deploy(allow=("db:only-copy-stops",)).code == 0
    fleet.add_application("db", "b", has_data=True)
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["outdated-data"]


def test_a_move_that_fails_on_the_former_host_does_not_count_as_two_databases_by_intent(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_application("wiki", "a,s1")
    fleet.release("wiki", fails_on="s1")
    fleet.move_application("db", "a")
    assert fleet.deploy(allow=("db:data-left-behind",)).code == 1
    fleet.add_host("c", "db")
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["data-left-behind"]


def test_a_secret_that_a_new_host_has_got_first_is_not_outdated_on_the_others(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    fleet.deploy()
    fleet.add_host("c")
    fleet.change_secret(mistyped=True)
    deploy_with_history_only(fleet, limit="c")
    assert fleet.deploy().code == 1
    assert fleet.deploy(dry=True, json=True).report["plan"]["risks"] == []


def test_a_failed_client_stops_the_deploy_although_the_next_one_lacks_a_variable_after_a_hotfix(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.move_application("db", "b")
    fleet.deploy(allow=("db",))
    fleet.rename_variable("shop", "PAY_KEY")
    fleet.release("shop", fails_on="*")
    fleet.install_by_hand("a,b,s1")
    assert fleet.deploy().code == 1
    assert fleet.hosts["a"].serving() == {"shop"}


def test_a_removed_application_may_stop_although_a_failing_container_is_left_outside_of_limit(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.change_secret("shop", mistyped=True)
    fleet.deploy()
    fleet.change_secret("shop")
    fleet.move_application("shop", "b,s1")
    fleet.deploy(limit="s1,b")
    fleet.remove_application("shop")
    assert fleet.deploy(limit="b,s1").code == 0


def test_a_cache_whose_two_hosts_no_deploy_has_recorded_needs_a_flag_on_a_blank_host(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    fleet.deploy()
    fleet.add_cache("a,s1")
    deploy_with_history_only(fleet)
    fleet.remove(limit="a")
    assert [each["code"] for each in fleet.deploy(json=True).report["plan"]["risks"]] == ["data-left-behind"]


def test_a_secret_that_has_failed_on_a_new_server_is_not_offered_to_the_other_hosts(tmp_path):
    fleet = JudgedFleet(tmp_path, servers=3)
    fleet.move_application("shop", "b,s2")
    fleet.deploy()
    fleet.replace_host("s2")
    fleet.change_secret("shop", mistyped=True)
    assert fleet.deploy().code == 1
    assert [command.limit for _, command in fleet.advice()] == [""]


def test_an_application_that_cannot_be_updated_serves_until_its_other_instance_has_restarted(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.move_application("db", "b")
    fleet.deploy()
    fleet.rename_variable("shop", "PAY_KEY")
    fleet.remove_application("db")
    fleet.install_by_hand("a")
    fleet.move_application("shop", "b")
    assert fleet.deploy(allow=("db",)).report["plan"]["waves"][0]["hosts"][0]["host"] == "b"


def test_a_hotfix_does_not_turn_a_canary_of_an_outdated_checkout_into_the_former_version(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.release()
    fleet.deploy()
    fleet.check_out(1)
    fleet.deploy(limit="b,s1", allow=("acme:downgrade",))
    fleet.release()
    fleet.install_by_hand("b")
    assert fleet.rollback().code == 0
    assert {host.version for host in fleet.hosts.values()} == {"1.1.0"}


def test_a_copy_on_a_blank_host_stays_outdated_after_the_database_has_stopped_without_that_host(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.replace_host("a")
    fleet.copy_volume("db", "s1", "a")
    fleet.move_application("db", "a")
    assert fleet.deploy(limit="s1", allow=("db",)).code == 0
    assert [each["code"] for each in fleet.deploy().report["plan"]["risks"]] == ["outdated-data"]


def test_a_deploy_offers_to_go_on_without_a_server_whose_repair_has_failed(tmp_path):
    fleet = JudgedFleet(tmp_path, servers=3)
    fleet.move_application("shop", "a,b,s2")
    fleet.deploy()
    fleet.replace_host("s2")
    fleet.deploy(interrupt="s2 enter.sh")
    fleet.release("shop", fails_on="s2")
    assert fleet.deploy().code == 1
    offered = [command for _, command in fleet.advice() if command.action == "deploy"]
    assert [command.limit for command in offered] == ["", "s1,s3,a,b"]
    assert fleet.run(offered[-1]).code == 0
    assert fleet.hosts["b"].version == "1.1.0"


def test_a_rollback_does_not_start_a_second_copy_of_a_removed_database_unasked(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.add_host("c", "db")
    assert fleet.deploy(allow=("db",)).code == 0
    fleet.remove_application("db")
    assert fleet.deploy(allow=("db",)).code == 0
    assert fleet.rollback(limit="c").code == 0
    assert [each["code"] for each in fleet.rollback().report["plan"]["risks"]] == ["outdated-data"]
    assert fleet.rollback(allow=("db:outdated-data",)).code == 0
    assert "db" in fleet.hosts["s1"].containers


def test_a_release_stays_the_former_version_although_a_returning_host_is_broken_with_it(tmp_path):
    fleet = JudgedFleet(tmp_path, servers=3)
    fleet.deploy()
    fleet.release("shop")
    fleet.delete_host("s1")
    fleet.move_application("db", "b")
    fleet.deploy(allow=("db",))
    fleet.add_host("s1", "db")
    assert fleet.deploy().code == 1
    fleet.release("shop")
    assert fleet.deploy().code == 1
    assert "rollback: to acme 1.1.0" in fleet.rollback().text


def test_a_new_host_that_has_never_had_its_turn_does_not_prevent_a_rollback(tmp_path):
    fleet = JudgedFleet(tmp_path)
    fleet.deploy()
    fleet.change_secret("shop", mistyped=True)
    fleet.add_host("c", "shop")
    fleet.deploy()
    fleet.deploy()
    fleet.move_application("shop", "c")
    fleet.release("shop", fails_on="c")
    assert fleet.deploy().code == 1
    assert "rollback: to acme 1.0.0" in fleet.rollback().text
