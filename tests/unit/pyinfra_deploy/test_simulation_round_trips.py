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
    assert fleet.world.trace.round_trips == {"s1": 10, "s2": 5, "s3": 5, "a": 4, "b": 4}
