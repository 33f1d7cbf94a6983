"""What counts as another cluster, and as the name of a fleet."""

import pytest

from pyinfra_deploy.inventory.data import name_mistakes
from pyinfra_deploy.steps.identity import Cluster, identity_questions


@pytest.mark.parametrize(
    ("ca", "peers", "is_other"),
    [("", "", False), ("", "cd", False), ("ours", "x", False), ("", "x", True), ("theirs", "abc", True)],
)
def test_only_a_known_difference_makes_another_cluster(ca, peers, is_other):
    assert Cluster(ca=ca, peers=frozenset(peers)).is_other(Cluster(ca="ours", peers=frozenset("abc"))) is is_other


@pytest.mark.parametrize("line", ["unusable python3 is missing", "null", "[]"])
def test_a_broken_host_or_a_forming_cluster_has_no_servers(line):
    peers, _ = identity_questions(with_peers=True)[-1]
    assert not peers().process([line])


@pytest.mark.parametrize("name", [True, 0, ["shop"], "a,b", "my shop", "-a"])
def test_a_name_must_fit_into_an_option(name):
    (mistake,) = name_mistakes("a", {"cdh_fleet": name})
    assert mistake.startswith(f"a: cdh_fleet: {name!r} is not a name")
