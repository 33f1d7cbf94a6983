"""A deploy that changes nothing sends each host only a few commands."""

from tests.support.simulation.fleet import SimulatedFleet


def test_an_unchanged_deploy_needs_no_further_round_trip(tmp_path):
    fleet = SimulatedFleet(tmp_path, servers=3)
    fleet.name_fleet()
    assert fleet.deploy().code == 0
    before = fleet.world.snapshot()
    assert fleet.deploy().code == 0
    assert fleet.world.snapshot() == before
    # The first server is also asked whether there is a new package, and for the list of members.
    assert fleet.world.trace.round_trips == {"s1": 8, "s2": 4, "s3": 4, "a": 3, "b": 3}
