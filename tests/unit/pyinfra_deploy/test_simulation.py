"""The real deploy, rollback and status keep their rules in random histories of a fleet with fake hosts."""

import os
import secrets
import sys

import pytest

from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.scripts import Scripts
from tests.support.simulation.search import Search

SEED = "CONSUL_DOCKER_HOST_TEST_SEED"
KNOWN_SEEDS = ("31337", "90417")


def assert_no_rule_breaks(search):
    if failures := [str(search.shrink(each)) for each in search.run().values()]:
        pytest.fail("\n\n".join([f"seed {search.seed}", *failures]), pytrace=False)


def test_short_simulation_breaks_no_rule(tmp_path):
    assert_no_rule_breaks(Search(directory=tmp_path, seed=1, events=300))


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("chosen", os.environ.get(SEED, "").split() or KNOWN_SEEDS)
def test_long_simulation_breaks_no_rule(tmp_path, capsys, chosen):
    seed = secrets.randbelow(1_000_000) if chosen == "new" else int(chosen)
    with capsys.disabled():
        # A worker of xdist has no standard output.
        print(f"{SEED}={seed}", file=sys.stderr)
    assert_no_rule_breaks(Search(directory=tmp_path, seed=seed, events=10_000))


@pytest.mark.long
def test_search_finds_and_shortens_the_history_of_a_faulty_rollback(tmp_path, monkeypatch):
    monkeypatch.setattr("pyinfra_deploy.planning.revisions.goal_of", lambda revision: revision.build)
    rule = "rollback_undoes_unfinished_release"
    search = Search(directory=tmp_path, seed=1, events=1_000, keeps_hosts=True, only=(rule,))
    failure = search.run()[rule]
    assert len(search.shrink(failure).history.events) < len(failure.history.events)


def test_unknown_command_fails_the_test(tmp_path, monkeypatch):
    monkeypatch.delattr(Scripts, "read_check")
    with pytest.raises(NotImplementedError, match="read_check"):
        SimulatedFleet(tmp_path).deploy()
