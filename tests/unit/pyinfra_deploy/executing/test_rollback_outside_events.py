"""The rollback after packages were installed by hand, and on hosts whose rpm has another revision."""

from dataclasses import replace

import pytest

from pyinfra_deploy.planning.revisions import latest
from pyinfra_deploy.planning.rollback_goal import goals_of
from pyinfra_deploy.record.history import History, Release, Result
from pyinfra_deploy.record.revision import Build, Record
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.host import UPLOADS
from tests.support.simulation.stored import accept_hotfix, deploy_with_history_only, store_numbers_with_revision
from tests.unit.pyinfra_deploy.executing.test_rollback_histories import ends, refused, release, rolled_back

ROLLBACK = "run: cdh deploy.rollback --inventory fleet.py"
ALL = "s1,a,b"


def served_twice(directory, **options):
    """Return a fleet on which 1.0.0 and then 1.1.0 have served."""
    fleet = SimulatedFleet(directory, **options)
    ends(0, fleet.deploy())
    release(fleet)
    return fleet


def hotfix(fleet, hosts, fails_on=""):
    fleet.release(fails_on=fails_on)
    fleet.install_by_hand(hosts)


@pytest.fixture
def fleet(tmp_path):
    return served_twice(tmp_path)


@pytest.mark.parametrize("hosts", ["a", "b", "s1", "a,b"])
@pytest.mark.parametrize("fails_on", ["a", "b", ""])
def test_a_hotfix_on_some_hosts_has_not_served_on_the_fleet(fleet, hosts, fails_on):
    hotfix(fleet, hosts)
    release(fleet, 1 if fails_on else 0, fails_on)
    assert rolled_back(fleet) == "1.1.0"


@pytest.mark.parametrize("hosts", ["a", ALL])
def test_a_rollback_undoes_a_hotfix(fleet, hosts):
    hotfix(fleet, hosts)
    assert rolled_back(fleet) == "1.1.0"


def test_a_hotfix_that_has_failed_on_all_hosts_is_not_chosen(fleet):
    hotfix(fleet, ALL, fails_on="*")
    release(fleet, 1, "b")
    assert rolled_back(fleet) == "1.1.0"


def test_a_hotfix_on_all_hosts_is_not_dropped_unasked(fleet):
    hotfix(fleet, ALL)
    assert "deploy.rollback" not in release(fleet, 1, "b")
    text = refused(fleet)
    assert "the former version is 1.2.0, but s1, a, b cannot install it" in text
    assert "have kept: 1.0.0, 1.1.0, 1.3.0\n" in text
    assert text.endswith(f"to return to 1.1.0, {ROLLBACK} --to 1.1.0\n")
    assert rolled_back(fleet, to="1.1.0") == "1.1.0"


@pytest.mark.parametrize("hosts", ["a", ALL])
def test_a_deploy_of_the_hotfix_lets_its_hosts_keep_the_package(fleet, hosts):
    hotfix(fleet, hosts)
    ends(0, fleet.deploy())
    assert not fleet.hosts["a"].files_in(UPLOADS)
    assert f"or to go back to the former version, {ROLLBACK}\n" in release(fleet, 1, "b")
    assert rolled_back(fleet) == "1.2.0"


def test_a_hotfix_that_is_recorded_as_served_is_not_chosen(fleet):
    hotfix(fleet, "a")
    release(fleet, 1, "b")
    accept_hotfix(fleet, "a")
    assert refused(fleet).endswith(f"{ROLLBACK} --to 1.1.0\n")


def test_an_earlier_canary_of_a_release_without_a_record_is_not_chosen(fleet):
    release(fleet, limit="a", deploy=deploy_with_history_only)
    release(fleet, 1, "a", deploy=deploy_with_history_only)
    assert rolled_back(fleet) == "1.1.0"


def test_a_downgrade_by_hand_is_not_undone_unasked(fleet):
    fleet.check_out()
    fleet.install_by_hand("a")
    text = refused(fleet)
    assert "1.0.0 was installed after 1.1.0" in text
    assert text.endswith(f"{ROLLBACK} --to 1.0.0\n")


def test_the_offered_version_is_none_that_was_rolled_back(fleet):
    assert rolled_back(fleet) == "1.0.0"
    release(fleet)
    assert refused(fleet, to="0.9.0").endswith(f"{ROLLBACK} --to 1.0.0\n")


def test_a_host_that_has_missed_the_former_version_leads_to_a_question(fleet):
    fleet.host_down("b")
    release(fleet, limit="s1,a", allow=("shop",))
    fleet.host_up("b")
    release(fleet, 1, "b")
    text = refused(fleet)
    assert f"to return only s1, a to 1.2.0, {ROLLBACK} --to 1.2.0;" in text
    assert f"to return to 1.1.0, {ROLLBACK} --to 1.1.0\n" in text


def test_a_rollback_that_lacks_a_package_does_not_advise_itself(fleet):
    fleet.add_host("c")
    release(fleet)
    text = ends(1, fleet.rollback())
    assert fleet.versions() == {"s1": "1.1.0", "a": "1.1.0", "b": "1.1.0", "c": "1.2.0"}
    assert "next: for c, build the former version from its commit" in text
    assert ROLLBACK not in text


@pytest.mark.parametrize("is_stored", [False, True])
@pytest.mark.parametrize("rpm", ["b", ALL])
def test_the_revision_of_the_rpm_is_no_part_of_a_version(tmp_path, rpm, is_stored):
    fleet = served_twice(tmp_path, rpm=rpm)
    if is_stored:
        store_numbers_with_revision(fleet)
    assert fleet.hosts["b"].package_version == "1.1.0-2.el9"
    assert "warning" not in release(fleet)
    assert rolled_back(fleet) == "1.1.0"
    assert rolled_back(fleet, to="1.0.0") == "1.0.0"
    assert rolled_back(fleet, to="1.1.0-2.el9") == "1.1.0"


def test_a_new_revision_of_the_same_version_can_be_rolled_back(tmp_path):
    fleet = served_twice(tmp_path, rpm=ALL)
    fleet.project.build = replace(fleet.project.build, revision="3")
    assert "1.1.0-2.el9 on s1, b; 1.1.0-3 on a" in ends(0, fleet.deploy(limit="a"))
    ends(0, fleet.deploy())
    for options, version in (
        ({}, "1.1.0-2.el9"),
        ({"to": "1.1.0-3"}, "1.1.0-3"),
        ({"to": "1.1.0-2.el9"}, "1.1.0-2.el9"),
    ):
        ends(0, fleet.rollback(**options))
        assert {host.package_version for host in fleet.hosts.values()} == {version}


def test_two_revisions_in_a_repository_are_two_builds():
    first = Release(name="acme", version="1.0.0-1", family="rpm", time="", result=Result.SERVED)
    assert not first.is_same(replace(first, version="1.0.0-2"))
    assert first.build.is_same(Build(name="acme", number="1.0.0"))


def test_a_rollback_starts_the_containers_that_an_interrupted_deploy_has_not_replaced(fleet):
    release(fleet, 130, interrupt="b apply.sh")
    assert (fleet.versions()["b"], fleet.serving()["b"]) == ("1.2.0", {"shop": "1.1.0"})
    assert "shop restarts" in fleet.rollback(to="1.2.0", dry=True).text
    assert rolled_back(fleet, to="1.2.0") == "1.2.0"
    assert fleet.serving()["b"] == {"shop": "1.2.0"}


def test_a_second_rollback_moves_no_application_that_the_first_has_left_for_want_of_a_record(fleet):
    fleet.move_application("shop", "b,s1")
    release(fleet, deploy=deploy_with_history_only)
    assert "shop stays on b" in ends(0, fleet.rollback(limit="a,b"))
    assert "plan: change nothing" in ends(0, fleet.rollback(limit="a,b"))


def test_a_rollback_that_was_given_up_does_not_speak_against_a_version_that_a_deploy_has_confirmed(fleet):
    ends(130, fleet.rollback(interrupt="a install.sh"))
    ends(0, fleet.deploy())
    hotfix(fleet, "a")
    assert rolled_back(fleet) == "1.1.0"


def test_a_renamed_application_returns_with_a_version_that_a_rollback_had_abandoned(fleet):
    assert rolled_back(fleet) == "1.0.0"
    fleet.rename_application("shop", "wiki")
    fleet.change_secret("wiki", mistyped=True)
    ends(1, fleet.deploy())
    assert rolled_back(fleet, to="1.1.0") == "1.1.0"
    assert fleet.serving()["a"] == {"shop": "1.1.0"}


@pytest.mark.parametrize("limit", ["", "a"])
def test_a_hotfix_that_an_interrupted_deploy_has_accepted_is_not_chosen(fleet, limit):
    hotfix(fleet, "a")
    release(fleet, 130, interrupt="b releases-write.sh")
    accept_hotfix(fleet, "a")
    text = refused(fleet, limit=limit)
    assert "the record has 1.2.0 as the former version, but it has not served on s1, b" in text
    assert f"to return to 1.1.0, {ROLLBACK}" in text


def test_a_removed_application_returns_with_a_version_that_a_rollback_had_abandoned(fleet):
    assert rolled_back(fleet) == "1.0.0"
    fleet.remove_application("db")
    ends(0, fleet.deploy(allow=("db:only-copy-stops",)))
    assert rolled_back(fleet, to="1.1.0") == "1.1.0"
    assert fleet.serving()["s1"] == {"db": "1.0.0"}


def test_a_host_that_limit_has_left_out_keeps_a_hotfix_after_the_next_deploy(fleet):
    hotfix(fleet, ALL)
    ends(0, fleet.deploy(limit="a"))
    ends(0, fleet.deploy())
    assert all(host.has_kept("1.2.0") for host in fleet.hosts.values())


def test_a_rollback_undoes_a_hotfix_on_a_host_that_has_missed_the_last_record(fleet):
    fleet.host_down("b")
    fleet.move_application("shop", "a,b,s1")
    ends(0, fleet.deploy(limit="s1,a"))
    fleet.host_up("b")
    hotfix(fleet, "b")
    assert rolled_back(fleet) == "1.1.0"


def test_an_outdated_record_still_knows_that_a_version_has_failed_on_a_host_that_is_down(fleet):
    release(fleet, 1, "*", limit="b,s1")
    fleet.host_down("b")
    fleet.replace_host("a")
    fleet.rename_application("shop", "blog")
    deploy_with_history_only(fleet)
    assert "rollback: to acme 1.1.0" in fleet.rollback(dry=True).text


def test_an_outdated_record_still_knows_of_a_rollback_on_a_host_that_is_down(fleet):
    ends(0, fleet.rollback(limit="b"))
    fleet.host_down("b")
    hotfix(fleet, "a")
    assert "rollback: to acme 1.0.0" in fleet.rollback(dry=True).text


def test_a_kept_package_stays_when_somebody_installs_the_same_one_by_hand(fleet):
    fleet.check_out()
    fleet.install_by_hand(ALL)
    fleet.pull()
    release(fleet, 1, "b")
    assert all(host.has_kept("1.0.0") for host in fleet.hosts.values())
    assert rolled_back(fleet) == "1.0.0"


def test_a_deploy_offers_no_rollback_to_its_own_version(fleet):
    release(fleet, 1, "a")
    fleet.check_out()
    text = ends(130, fleet.deploy(allow=("acme:downgrade",), interrupt="a install.sh"))
    assert "to continue" in text
    assert ROLLBACK not in text


def test_a_hotfix_that_a_failed_deploy_of_it_has_accepted_is_not_chosen(fleet):
    fleet.add_cache("b,s1")
    fleet.release("cache", fails_on="*")
    fleet.install_by_hand("a")
    ends(1, fleet.deploy())
    accept_hotfix(fleet, "a")
    fleet.release("db")
    ends(1, fleet.deploy())
    text = refused(fleet)
    assert "the record has 1.3.0 as the former version, but it has not served on s1, b" in text
    assert text.endswith(f"{ROLLBACK} --to 1.1.0\n")


def test_a_canary_without_a_record_does_not_bring_back_a_version_that_was_rolled_back(fleet):
    ends(0, fleet.rollback())
    ends(0, deploy_with_history_only(fleet, limit="a"))
    release(fleet)
    assert rolled_back(fleet) == "1.0.0"


def test_a_new_host_keeps_a_served_version_that_has_failed_there_by_a_secret(fleet):
    fleet.replace_host("a")
    fleet.change_secret(mistyped=True)
    ends(1, fleet.deploy())
    release(fleet, 1)
    assert fleet.hosts["a"].has_kept("1.1.0")


def test_a_failed_hotfix_is_not_chosen_although_a_host_without_its_application_has_served_it(fleet):
    hotfix(fleet, "a", fails_on="*")
    ends(1, fleet.deploy())
    accept_hotfix(fleet, "a")
    fleet.upgrade_consul()
    ends(1, fleet.deploy())
    fleet.change_revision("3")
    ends(1, fleet.deploy())
    assert "the record has 1.2.0 as the former version, but it has not served on b" in refused(fleet)


def test_a_version_that_has_failed_on_one_host_is_not_proven_by_the_others(fleet):
    fleet.release("db", fails_on="s1")
    ends(1, fleet.deploy())
    ends(0, deploy_with_history_only(fleet, limit="a,b"))
    release(fleet, 1)
    assert rolled_back(fleet) == "1.1.0"


def test_a_rollback_undoes_a_hotfix_on_a_host_whose_clock_is_behind():
    def entry(version, time, result=Result.SERVED):
        return Release(name="acme", version=version, family="deb", time=time, result=result)

    recorded = (entry("1.0.0", "2"), entry("1.1.0", "4"))
    revision = latest({"a": History(family="deb", recorded=recorded)}).revision
    record = Record(revision=revision, seen="4")
    history = History(family="deb", recorded=recorded, installed=entry("1.2.0", "3", Result.FOUND), record=record)
    (goal,) = goals_of([{"a": history, "b": replace(history, installed=recorded[-1])}], "")
    assert goal.build.number == "1.1.0"
