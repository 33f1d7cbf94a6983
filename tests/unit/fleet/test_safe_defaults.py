"""An inventory that sets nothing protects its data, and starts a cluster with ACLs and TLS."""

from dataclasses import replace

import pytest

from consul_docker_host.fleet import TERMINAL
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.judged import JudgedFleet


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


@pytest.mark.parametrize(
    ("servers", "limit", "risks"),
    [
        (1, "s1", ["db:only-copy-stops", "consul:quorum-lost"]),
        (1, "a,b", ["shop:last-instance"]),
        (3, "s2,s3", ["consul:quorum-lost"]),
        (3, "", ["db:only-copy-stops", "shop:last-instance", "consul:quorum-lost"]),
    ],
)
def test_a_removal_is_refused_and_the_printed_command_carries_it_out(tmp_path, servers, limit, risks):
    fleet = JudgedFleet(tmp_path, servers=servers)
    fleet.deploy()
    assert refused(fleet.remove(limit=limit)) == risks
    assert set(fleet.versions().values()) == {"1.0.0"}
    ends(0, fleet.follow_advice())
    removed = [host for host, version in fleet.versions().items() if not version]
    assert removed == (limit.split(",") if limit else list(fleet.hosts))


def test_without_protection_a_removal_only_warns(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    set_keys(fleet, cdh_protect=False)
    fleet.deploy()
    assert "warning: the removal takes away 1 of 1 server" in ends(0, fleet.remove()).text


def test_a_refused_removal_asks_for_no_confirmation(tmp_path, monkeypatch):
    fleet = SimulatedFleet(tmp_path)
    fleet.name_fleet("live")
    fleet.deploy()
    (tmp_path / "terminal").write_text("yes\n")
    monkeypatch.setenv(TERMINAL, str(tmp_path / "terminal"))
    text = ends(1, fleet.remove()).text
    assert 'Type "yes"' not in text
    assert "run: cdh deploy.remove --inventory fleet.py --allow db:only-copy-stops --allow" in text
