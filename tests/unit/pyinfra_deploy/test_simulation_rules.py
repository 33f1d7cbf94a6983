"""The simulation's rules about data and fleets break with a faulty deploy, and hold with the real one."""

import pytest

from pyinfra_deploy.planning.risks import Verdict
from tests.support.simulation.judged import BrokenRuleError, JudgedFleet
from tests.support.simulation.seam import current_deploy

PLANNING = "pyinfra_deploy.planning"
# Each fault is an attribute of the deploy, and its replacement.
ACCEPTS_RISKS = (f"{PLANNING}.risks.Risk.verdict", lambda *_: Verdict.ALLOWED)
ADMITS_ALL = (f"{PLANNING}.foreign.Identities.foreign", lambda *_: {})
REPLACES_NO_HOST = (f"{PLANNING}.holders._find_replaced", lambda *_: [])
IGNORES_QUORUM = (f"{PLANNING}.quorum.FEWEST", 99)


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


def let_replaced_host_return(fleet):
    start_stale_copy(fleet, allow=("db",))
    fleet.restore_consul()
    fleet.host_up("a")
    fleet.add_host("a", "db")
    return fleet.deploy()


def replace_cache(fleet):
    fleet.add_cache("a,b")
    fleet.deploy()
    fleet.replace_host("a")
    return fleet.deploy()


def remove_by_slip(fleet):
    fleet.deploy()
    fleet.add_staging()
    return fleet.staging_slips("remove", "x", "a", allow=("db", "shop", "consul"))


def upgrade_consul_without_a_server(fleet):
    fleet.deploy()
    fleet.host_down("s3")
    fleet.upgrade_consul()
    return fleet.deploy(limit="s1,s2")


@pytest.mark.parametrize(
    ("history", "fault", "violation"),
    [
        (lose_database, ACCEPTS_RISKS, "started empty on a"),
        (start_stale_copy, ACCEPTS_RISKS, "started with a stale copy on b"),
        (let_replaced_host_return, REPLACES_NO_HOST, "a has returned with outdated data"),
        (remove_by_slip, ADMITS_ALL, "a differs in files"),
        (upgrade_consul_without_a_server, IGNORES_QUORUM, "quorum_holds"),
    ],
)
def test_only_a_faulty_deploy_breaks_the_rule(tmp_path, monkeypatch, history, fault, violation):
    servers = 3 if fault is IGNORES_QUORUM else 1
    assert history(JudgedFleet(tmp_path / "real", servers=servers)).code == 1
    monkeypatch.setattr(*fault)
    with pytest.raises(BrokenRuleError, match=violation):
        history(JudgedFleet(tmp_path / "faulty", servers=servers))


def test_a_host_of_a_cache_is_replaced_without_a_warning(tmp_path):
    assert replace_cache(JudgedFleet(tmp_path)).code == 0


@pytest.mark.parametrize(
    ("history", "allow"), [(lose_database, "db:outdated-data"), (start_stale_copy, "db:data-left-behind")]
)
def test_allowing_another_risk_does_not_ask_for_the_start(tmp_path, monkeypatch, history, allow):
    monkeypatch.setattr(*ACCEPTS_RISKS)
    with pytest.raises(BrokenRuleError, match="no_empty_or_stale_database_starts_unasked"):
        history(JudgedFleet(tmp_path), allow=(allow,))


def test_a_needless_warning_breaks_the_rule(tmp_path, monkeypatch):
    current_deploy()  # imports the deploy without the patches of gevent
    monkeypatch.setattr("pyinfra_deploy.executing.rollout.warning_lines", lambda _: ["warning: needless"])
    with pytest.raises(BrokenRuleError, match="ordinary_deploy_passes_without_warning"):
        JudgedFleet(tmp_path).deploy()


def test_a_join_token_and_a_record_are_changes_of_a_foreign_host(tmp_path, monkeypatch):
    fleet = JudgedFleet(tmp_path)
    fleet.name_fleet()
    fleet.deploy()
    fleet.add_staging("staging", is_blank=True)
    monkeypatch.setattr("pyinfra_deploy.planning.foreign.Identities.other_fleet", lambda *_: "")
    with pytest.raises(BrokenRuleError, match="s1 differs in files, tokens"):
        fleet.staging_slips("deploy", "t1", "s1", limit="x")
