"""The real deploy and rollback on fake hosts whose package manager would remove other packages."""

import pytest

from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.scripts import Scripts

ALLOW = ("docker-ce:program-removed",)


@pytest.fixture
def fleet(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    assert fleet.deploy().code == 0
    return fleet


@pytest.mark.parametrize("cause", ["release", "upgrade_consul", "rollback"])
def test_a_removal_of_the_engine_needs_its_allowance(fleet, cause):
    command = fleet.deploy
    if cause == "rollback":
        fleet.release()
        assert fleet.deploy().code == 0
        command = fleet.rollback
    else:
        getattr(fleet, cause)()
    fleet.hosts["a"].conflicting = {"docker-ce": (".deb", "dockerd")}
    before = fleet.world.snapshot()
    refused = command(allow=("docker-ce:downgrade",))
    assert refused.code == 1
    assert "refused: the installation would remove the package docker-ce, with its dockerd, from a" in refused.text
    assert f"--allow {ALLOW[0]}" in refused.text
    assert fleet.world.snapshot() == before
    allowed = command(allow=ALLOW)
    assert allowed.code == 0, allowed.text
    assert "shop restarts" in allowed.text
    assert not fleet.hosts["a"].conflicting


def test_another_removal_is_named_and_goes_on(fleet):
    fleet.release()
    fleet.hosts["a"].conflicting = {"systemd-timesyncd": ("acme",)}
    assert "removed packages: systemd-timesyncd" in fleet.deploy(dry=True).text
    done = fleet.deploy(json=True)
    turns = [each for wave in done.report["plan"]["waves"] for each in wave["hosts"] if each["removes"]]
    assert [(each["host"], each["removes"]) for each in turns] == [
        ("a", [{"name": "systemd-timesyncd", "programs": []}])
    ]
    assert (done.code, fleet.hosts["a"].conflicting) == (0, {})


def test_a_host_refuses_a_removal_that_the_plan_could_not_see(fleet, monkeypatch):
    monkeypatch.setattr(Scripts, "removals_sh", lambda *_: "unknown acme.deb")
    fleet.release()
    fleet.hosts["a"].conflicting = {"docker-ce": ("acme", "dockerd")}
    failed = fleet.deploy()
    assert failed.code == 1
    assert "unknown: which packages the installation of acme.deb removes on" in failed.text
    assert "whose plan names the packages" in failed.text
    assert fleet.deploy(allow=ALLOW).code == 0
