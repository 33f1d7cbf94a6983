"""What counts as another cluster, and as the name of a fleet."""

import pytest

from pyinfra_deploy.inventory.data import name_mistakes
from pyinfra_deploy.record.history import Cluster


@pytest.mark.parametrize(
    ("ca", "peers", "is_other"),
    [("", "", False), ("", "cd", False), ("ours", "x", False), ("", "x", True), ("theirs", "abc", True)],
)
def test_only_a_known_difference_makes_another_cluster(ca, peers, is_other):
    assert Cluster(ca=ca, peers=frozenset(peers)).is_other(Cluster(ca="ours", peers=frozenset("abc"))) is is_other


@pytest.mark.parametrize("name", [True, 0, ["shop"], "a,b", "my shop", "-a"])
def test_a_name_must_fit_into_an_option(name):
    (mistake,) = name_mistakes("a", {"cdh_fleet": name})
    assert mistake.startswith(f"a: cdh_fleet: {name!r} is not a name")
