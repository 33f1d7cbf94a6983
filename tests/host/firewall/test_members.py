"""The guard follows the cluster's members that have public addresses, and forgets none while it cannot know."""

import ipaddress
import time

import pytest

from host_program.consul import api
from host_program.firewall import members
from host_program.settings import load_host

ALIVE, LEFT, FAILED = 1, 3, 4
OWN, OTHER = "203.0.113.1", "203.0.113.2"


@pytest.fixture
def follow(host, monkeypatch):
    """Give a function that returns the stored addresses after the agent has listed these members."""
    loaded = load_host(str(host.root))

    def refresh(listed, *, leader=f"{OWN}:8300"):
        entries = listed and [{"Addr": address, "Status": status} for address, status in listed.items()]
        answers = {"agent/members": entries, "status/leader": leader}
        monkeypatch.setattr(api, "ask", lambda _, path, **__: api.Answer(200, answers[path]))
        members.refresh(loaded)
        return sorted(members.recorded(loaded))

    assert refresh({OWN: ALIVE, OTHER: ALIVE}) == [OWN, OTHER]
    return refresh


def test_only_public_addresses_of_present_members_are_stored(follow):
    listed = {"10.0.0.1": ALIVE, "fd00::1": ALIVE, "2001:db8::1": ALIVE, "203.0.113.3": LEFT, "0.0.0.0/0": ALIVE}
    assert follow({OWN: ALIVE, OTHER: FAILED, **listed}) == ["2001:db8::1", OWN, OTHER]


@pytest.mark.parametrize(
    ("listed", "leader"),
    [(None, None), ([], "10.0.0.1:8300"), ({OWN: ALIVE}, ""), ({OWN: ALIVE}, None)],
    ids=["no answer", "a token that reads no node", "a server has just started", "a client has just started"],
)
def test_a_host_that_cannot_know_keeps_the_members(follow, listed, leader):
    assert follow(listed, leader=leader) == [OWN, OTHER]


def test_a_member_gets_in_without_a_leader_and_a_pruned_one_goes_with_one(follow):
    assert follow({OWN: ALIVE, "203.0.113.3": ALIVE}, leader="") == [OWN, OTHER, "203.0.113.3"]
    assert follow({OWN: ALIVE}) == [OWN]


def test_a_member_that_has_left_stays_for_the_time_of_a_restart(follow, monkeypatch):
    begin = time.time()
    for seconds, status, wanted in ((0, LEFT, 2), (100, ALIVE, 2), (200, LEFT, 2), (300, LEFT, 2), (330, LEFT, 1)):
        monkeypatch.setattr(time, "time", lambda seconds=seconds: begin + seconds)
        assert follow({OWN: ALIVE, OTHER: status}) == [OWN, OTHER][:wanted]


@pytest.mark.parametrize("network", [*map(ipaddress.ip_network, members.PRIVATE_NETWORKS)], ids=str)
def test_a_member_is_left_out_only_if_the_rules_admit_its_network(network):
    addresses = (network[0] - 1, network[0], network[-1], network[-1] + 1)
    assert [bool(members.PRIVATE.match(str(each))) for each in addresses] == [False, True, True, False]
