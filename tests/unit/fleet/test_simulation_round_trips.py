"""A deploy that changes nothing sends each host as few commands as that of release 0.6.0."""

from collections import Counter

import pytest

from tests.support.simulation.fleet import SimulatedFleet

# One server of a datacenter is asked for the list of members, however many hosts there are.
FOR_THE_MEMBERS = Counter(s1=2)


def round_trips_of_unchanged_deploy(fleet):
    assert fleet.deploy().code == 0
    before = fleet.world.snapshot()
    assert fleet.deploy().code == 0
    assert fleet.world.snapshot() == before
    return fleet.world.trace.round_trips


@pytest.mark.needs("history")
def test_an_unchanged_deploy_needs_no_further_round_trip_for_each_host(tmp_path):
    old = round_trips_of_unchanged_deploy(SimulatedFleet(tmp_path / "old", servers=3, old=True))
    fleet = SimulatedFleet(tmp_path / "new", servers=3)
    fleet.name_fleet()
    new = round_trips_of_unchanged_deploy(fleet)
    assert set(new) == set(fleet.hosts)
    assert new - old <= FOR_THE_MEMBERS
