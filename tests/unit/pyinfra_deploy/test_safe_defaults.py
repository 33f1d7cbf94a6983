"""An inventory that sets nothing protects its data, and starts a cluster with ACLs and TLS."""

from dataclasses import replace

import pytest

from consul_docker_host.core.run import TERMINAL
from pyinfra_deploy.steps.files import with_block
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.host import SECRETS, SETTINGS
from tests.support.simulation.judged import JudgedFleet
from tests.support.simulation.scripts import Scripts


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


def unplaced_fleet(directory, built_in="", **db):
    """Return a fleet whose inventory names no application, and whose package has this value of APPLICATIONS."""
    fleet = SimulatedFleet(directory)
    first, shop = fleet.project.build.applications
    fleet.project.build = replace(fleet.project.build, selection=built_in, applications=(replace(first, **db), shop))
    set_keys(fleet, cdh_applications=None)
    return fleet


def hosts_of_db(fleet):
    return [host for host, names in fleet.serving().items() if "db" in names]


def starts_of_db(result):
    turns = (turn for wave in ends(0, result).report["plan"]["waves"] for turn in wave["hosts"])
    changes = ((turn["host"], each) for turn in turns for each in turn["applications"])
    return sorted(host for host, each in changes if (each["name"], each["action"]) == ("db", "starts"))


def test_a_database_without_a_host_is_refused_and_the_printed_entry_gives_it_one(tmp_path):
    fleet = unplaced_fleet(tmp_path, variables=("PASSWORD",))
    assert '("a", {"cdh_applications": ["db", "shop"]})' in ends(1, fleet.deploy()).text
    assert set(fleet.versions().values()) == {""}
    fleet.project.more_data["a"] = {"cdh_applications": ["db", "shop"]}
    fleet.project.secrets["db"] = {"PASSWORD": "example"}
    assert starts_of_db(fleet.deploy(json=True)) == hosts_of_db(fleet) == ["a"]
    assert [name for name, host in fleet.hosts.items() if host.read(f"{SECRETS}db.env")] == ["a"]


def test_a_database_without_a_host_is_refused_also_if_no_host_has_to_change(tmp_path):
    fleet = unplaced_fleet(tmp_path)
    ends(0, fleet.deploy(allow=("db:no-host",)))
    assert refused(fleet.deploy(json=True)) == ["db:no-host"]


@pytest.mark.parametrize(("built_in", "db"), [("all", {}), ("", {"data_per_host": True})])
def test_all_and_data_per_host_start_it_everywhere_without_a_warning(tmp_path, built_in, db):
    fleet = unplaced_fleet(tmp_path, built_in, **db)
    result = fleet.deploy(json=True)
    assert starts_of_db(result) == sorted(hosts_of_db(fleet)) == ["a", "b", "s1"]
    assert "warning" not in str(result.report["messages"])


@pytest.mark.parametrize("data_per_host", [False, True])
def test_only_data_per_host_lets_a_second_host_start_empty_and_the_only_copy_still_stays(tmp_path, data_per_host):
    fleet = unplaced_fleet(tmp_path, data_per_host=data_per_host)
    set_keys(fleet, cdh_applications=["shop"])
    fleet.project.more_data["a"] = {"cdh_applications": "all"}
    ends(0, fleet.deploy())
    fleet.project.more_data |= {"a": {"cdh_applications": ["shop"]}, "b": {"cdh_applications": "all"}}
    assert ("db:only-copy-stops" if data_per_host else "db:data-left-behind") in refused(fleet.deploy(json=True))
    fleet.project.more_data["a"] = {"cdh_applications": "all"}
    ends(0 if data_per_host else 1, fleet.deploy())
    assert hosts_of_db(fleet) == (["a", "b"] if data_per_host else ["a"])


def test_a_database_stays_with_its_data_through_a_release_and_its_rollback(tmp_path):
    fleet = unplaced_fleet(tmp_path, variables=("PASSWORD",))
    fleet.project.secrets["db"] = {"PASSWORD": "first"}
    fleet.project.more_data["b"] = {"cdh_applications": "all"}
    ends(0, fleet.deploy())
    set_keys(fleet, cdh_applications=None)
    fleet.project.secrets["db"] = {"PASSWORD": "second"}
    fleet.project.build = replace(fleet.project.build, version="1.1.0")
    for task in (fleet.deploy, fleet.rollback):
        assert (starts_of_db(task(json=True)), hosts_of_db(fleet)) == ([], ["b"])
        assert [name for name, host in fleet.hosts.items() if "APPLICATIONS" in host.read(SETTINGS)] == []
    assert fleet.hosts["b"].containers["db"].secrets == "PASSWORD=second\n"


def test_a_database_does_not_return_to_the_host_from_which_it_was_taken(tmp_path):
    fleet = unplaced_fleet(tmp_path)
    fleet.project.more_data["b"] = {"cdh_applications": "all"}
    ends(0, fleet.deploy())
    for names in (["shop"], None):
        fleet.project.more_data["b"] = {"cdh_applications": names}
        assert (starts_of_db(fleet.deploy(json=True, allow=("db:only-copy-stops",))), hosts_of_db(fleet)) == ([], [])


def test_a_host_with_an_empty_line_for_its_applications_is_no_host_for_them(tmp_path):
    fleet = unplaced_fleet(tmp_path, "all")
    fleet.hosts["a"].write(SETTINGS, b"APPLICATIONS=\n")
    assert starts_of_db(fleet.deploy(json=True)) == sorted(hosts_of_db(fleet)) == ["b", "s1"]


def test_the_shortest_inventory_starts_a_secure_cluster_and_later_hosts_join_it(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    set_keys(fleet, cdh_secure_cluster=None)
    assert "first server of a new cluster" in ends(0, fleet.deploy()).text
    assert "plan: change nothing" in ends(0, fleet.deploy()).text
    fleet.add_host("c")
    set_keys(fleet, cdh_secure_cluster=None)
    ends(0, fleet.deploy(limit="c"))
    assert {host.cluster for host in fleet.hosts.values()} == {fleet.world.cluster.ca_digest}
    ends(0, fleet.status())


@pytest.mark.parametrize("keys", [{"cdh_secure_cluster": False}, {"cdh_secure_cluster": False, "cdh_join": ["s1"]}])
def test_a_new_host_without_a_gossip_key_is_refused_until_the_inventory_allows_open_gossip(tmp_path, keys):
    fleet = SimulatedFleet(tmp_path)
    set_keys(fleet, **{"cdh_secure_cluster": None, **keys})
    refusal = ends(1, fleet.deploy()).text
    assert "stopped before the first host: s1" in refusal
    assert '"cdh_open_gossip": True' in refusal
    set_keys(fleet, **{"cdh_secure_cluster": None, "cdh_open_gossip": True, **keys})
    assert '+OPEN_GOSSIP="yes"' in ends(0, fleet.deploy(dry=True)).text


@pytest.mark.parametrize("line", ['RETRY_JOIN="s1"', 'OPEN_GOSSIP="yes"'])
def test_a_deployed_host_of_an_open_cluster_is_not_refused_and_stays_open(tmp_path, line):
    fleet = SimulatedFleet(tmp_path)
    set_keys(fleet, cdh_secure_cluster=None, cdh_join=["s1"])
    for name, host in fleet.hosts.items():
        host.write(SETTINGS, with_block("", [line, *(['ROLE="server"'] if name == "s1" else [])]).encode())
    assert f"-{line}" not in ends(0, fleet.deploy(dry=True)).text


@pytest.mark.parametrize("sign", ["setting", "data"])
@pytest.mark.parametrize("host", ["s1", "b"])
def test_a_host_of_a_manually_configured_cluster_prevents_a_new_one(tmp_path, monkeypatch, host, sign):
    fleet = SimulatedFleet(tmp_path)
    set_keys(fleet, cdh_secure_cluster=None)
    if sign == "setting":
        fleet.hosts[host].write(SETTINGS, b"RETRY_JOIN=192.0.2.1\n")
    else:
        signs = {host: ["has data of Consul in /opt/consul"]}
        monkeypatch.setattr(Scripts, "read_signs", lambda self: list(signs.get(self.host.name, ())))
    # A new server would have no key for that cluster.
    code, text = (0, 'ROLE="server"') if host == "s1" else (1, "s1: a new host joins no cluster without a gossip key")
    assert text in ends(code, fleet.deploy(dry=True, limit="s1")).text


def test_no_cluster_is_started_while_a_server_may_have_one(tmp_path):
    fleet = SimulatedFleet(tmp_path, servers=3)
    set_keys(fleet, cdh_secure_cluster=None)
    fleet.host_down("s3")
    assert "server s3 does not answer, and may have one" in ends(1, fleet.deploy(limit="s1,s2")).text
