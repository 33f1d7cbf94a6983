"""An inventory that sets nothing protects its data, and starts a cluster with ACLs and TLS."""

from dataclasses import replace

from tests.support.simulation.fleet import SimulatedFleet


def ends(code, result):
    assert result.code == code, result.text
    return result


def refused(result):
    return [each["allow"] for each in ends(1, result).report["plan"]["risks"] if each["verdict"] == "refused"]


def set_keys(fleet, **keys):
    """Give all hosts these keys; None stands for a key that the inventory lacks."""
    fleet.project.more_data = {host: dict(keys) for host in fleet.hosts}


def test_a_downgrade_is_refused_unless_protection_is_turned_off(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    set_keys(fleet, cdh_protect=None)
    ends(0, fleet.deploy())
    fleet.project.build = replace(fleet.project.build, version="0.9.0")
    assert refused(fleet.deploy(json=True)) == ["acme:downgrade"]
    set_keys(fleet, cdh_protect=False)
    assert "warning: acme 0.9.0 is older" in ends(0, fleet.deploy()).text
