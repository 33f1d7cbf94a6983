"""The simulation's rules about data and fleets break with release 0.6.0 or a faulty deploy, and hold with this one."""

import pytest

from consul_docker_host.fleet.planning.risks import Risk, Verdict
from tests.support.simulation.judged import BrokenRuleError, JudgedFleet
from tests.support.simulation.seam import current_deploy


def lose_database(fleet, **options):
    fleet.move_application("db", "a")
    fleet.deploy()
    fleet.replace_host("a")
    fleet.prune("a")
    return fleet.deploy(**options)


def start_stale_copy(fleet, **options):
    fleet.move_application("db", "a")
    fleet.deploy()
    fleet.copy_volume("db", "a", "b")
    fleet.host_down("a")
    fleet.delete_host("a")
    fleet.move_application("db", "b")
    return fleet.deploy(**options)


def replace_cache(fleet):
    fleet.add_cache("a,b")
    fleet.deploy()
    fleet.replace_host("a")
    return fleet.deploy()


def remove_by_slip(fleet):
    fleet.deploy()
    fleet.add_staging()
    return fleet.staging_slips("remove", "x", "a")


@pytest.mark.needs("history")
@pytest.mark.parametrize(
    ("history", "violation", "code"),
    [
        (lose_database, "started empty on a", 1),
        (start_stale_copy, "started with a stale copy on b", 1),
        (replace_cache, "ordinary_deploy_passes_without_warning", 0),
        (remove_by_slip, "a differs in files", 1),
    ],
)
def test_only_the_old_deploy_breaks_the_rule(tmp_path, history, violation, code):
    with pytest.raises(BrokenRuleError, match=violation):
        history(JudgedFleet(tmp_path / "old", old=True))
    assert history(JudgedFleet(tmp_path / "new")).code == code


@pytest.mark.parametrize(
    ("history", "allow"), [(lose_database, "db:outdated-data"), (start_stale_copy, "db:data-left-behind")]
)
def test_allowing_another_risk_does_not_ask_for_the_start(tmp_path, monkeypatch, history, allow):
    monkeypatch.setattr(Risk, "verdict", lambda *_: Verdict.ALLOWED)
    with pytest.raises(BrokenRuleError, match="no_empty_or_stale_database_starts_unasked"):
        history(JudgedFleet(tmp_path), allow=(allow,))


def test_a_needless_warning_breaks_the_rule(tmp_path, monkeypatch):
    current_deploy()  # imports the deploy without the patches of gevent
    monkeypatch.setattr("consul_docker_host.fleet.drive.multiplied_data", lambda _: ["warning: needless"])
    with pytest.raises(BrokenRuleError, match="ordinary_deploy_passes_without_warning"):
        JudgedFleet(tmp_path).deploy()


def test_a_join_token_and_a_record_are_changes_of_a_foreign_host(tmp_path, monkeypatch):
    fleet = JudgedFleet(tmp_path)
    fleet.name_fleet()
    fleet.deploy()
    fleet.add_staging("staging", is_blank=True)
    monkeypatch.setattr("consul_docker_host.fleet.planning.foreign.Identities.other_fleet", lambda *_: "")
    with pytest.raises(BrokenRuleError, match="s1 differs in files, tokens"):
        fleet.staging_slips("deploy", "t1", "s1", limit="x")
