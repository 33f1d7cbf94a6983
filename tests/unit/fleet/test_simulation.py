"""The real deploy, rollback and status keep their rules in random histories of a fleet with fake hosts."""

import os
import secrets
import sys

import pytest

from tests.support.simulation.events import LAST_RELEASE
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.judged import BrokenRuleError, JudgedFleet
from tests.support.simulation.scripts import Scripts
from tests.support.simulation.search import Search

SEED = "CONSUL_DOCKER_HOST_TEST_SEED"
KNOWN_SEEDS = ("31337", "90417")
FAULTS_OF_OLD_ROLLBACK = (
    "rollback_selects_only_shipped_applications",
    "rollback_avoids_failed_release",
    "rollback_keeps_release_after_wrong_secret",
    "rollback_refuses_what_cannot_start",
)
FAULTS_AFTER_OUTSIDE_EVENTS = (
    "replaced_secret_returns_only_if_allowed",
    "rollback_chooses_version_that_has_served",
    "rollback_chooses_what_hosts_can_install",
    "rollback_does_not_advise_what_has_failed",
    "rollback_finds_kept_package",
)


def assert_no_rule_breaks(search):
    if failures := [str(search.shrink(each)) for each in search.run().values()]:
        pytest.fail("\n\n".join([f"seed {search.seed}", *failures]), pytrace=False)


@pytest.mark.needs("history")
def test_short_simulation_breaks_no_rule(tmp_path):
    assert_no_rule_breaks(Search(directory=tmp_path, seed=1, events=300))


@pytest.mark.long
@pytest.mark.needs("history")
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("chosen", os.environ.get(SEED, "").split() or KNOWN_SEEDS)
def test_long_simulation_breaks_no_rule(tmp_path, capsys, chosen):
    seed = secrets.randbelow(1_000_000) if chosen == "new" else int(chosen)
    with capsys.disabled():
        # A worker of xdist has no standard output.
        print(f"{SEED}={seed}", file=sys.stderr)
    assert_no_rule_breaks(Search(directory=tmp_path, seed=seed, events=10_000))


@pytest.mark.long
@pytest.mark.needs("history")
def test_search_finds_the_faults_of_the_old_rollback(tmp_path):
    search = Search(directory=tmp_path, seed=1, events=5_000, old=True, keeps_hosts=True, only=FAULTS_OF_OLD_ROLLBACK)
    failures = search.run()
    assert set(failures) == set(FAULTS_OF_OLD_ROLLBACK)
    longest = max(search.failures, key=lambda each: len(each.history.events))
    assert len(search.shrink(longest).history.events) < len(longest.history.events)


@pytest.mark.long
@pytest.mark.needs("history")
def test_search_finds_the_faults_of_the_last_release_after_outside_events(tmp_path):
    search = Search(directory=tmp_path, seed=1, events=3_000, old=LAST_RELEASE, only=FAULTS_AFTER_OUTSIDE_EVENTS)
    assert set(search.run()) == set(FAULTS_AFTER_OUTSIDE_EVENTS)


@pytest.mark.needs("history")
def test_old_upgrade_of_consul_breaks_the_quorum_rule(tmp_path):
    fleet = JudgedFleet(tmp_path, servers=3, old=True)
    fleet.deploy()
    fleet.host_down("s3")
    fleet.upgrade_consul()
    with pytest.raises(BrokenRuleError, match="quorum_holds"):
        fleet.deploy(limit="s1,s2")


def test_unknown_command_fails_the_test(tmp_path, monkeypatch):
    monkeypatch.delattr(Scripts, "check_sh")
    with pytest.raises(NotImplementedError, match=r"check\.sh"):
        SimulatedFleet(tmp_path).deploy()
