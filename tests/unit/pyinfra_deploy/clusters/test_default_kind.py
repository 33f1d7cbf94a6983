"""A new cluster is secure unless somebody has chosen otherwise, and an existing one keeps its kind."""

import base64

import pytest

from pyinfra_deploy.clusters.new_key import write_key
from pyinfra_deploy.steps.files import with_block
from tests.support.simulation.agent import Agent
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.host import SETTINGS
from tests.support.simulation.scripts import Scripts
from tests.unit.pyinfra_deploy.ssh.test_session import as_it_should_be, fake, plan
from tests.unit.pyinfra_deploy.test_safe_defaults import ends, set_keys

KEY = base64.b64encode(bytes(32))
MADE_KEY = "gossip-keys/fleet.key"
MANUAL = "the new cluster is manually configured, because of "
ONE = {"cdh_bootstrap_expect": 1}
BY_COMMAND = 'join_token_command = "cat /token"'


def fleet_with(directory, keys, toml="", *, servers=1):
    """Return blank hosts whose inventory lacks cdh_secure_cluster; ``toml`` has lines of the table [consul]."""
    fleet = SimulatedFleet(directory, servers=servers)
    set_keys(fleet, **{"cdh_secure_cluster": None, **keys})
    usual = fleet.project.files
    more = {"secrets/key": KEY}
    fleet.project.files = lambda: usual() | more | {"cdh.toml": usual()["cdh.toml"] + f"[consul]\n{toml}\n".encode()}
    return fleet


def clusters_of(fleet):
    return [host.cluster for host in fleet.hosts.values()]


@pytest.mark.parametrize(
    ("servers", "keys", "toml"),
    [
        (1, ONE, ""),
        (3, {"cdh_bootstrap_expect": "3", "cdh_join": "s1, s2:8301 s3", "cdh_acl": "deny"}, ""),
        (1, {"cdh_open_gossip": False, "cdh_backup_dir": "/srv/backups", "cdh_consul_access": "read"}, ""),
        (1, {"cdh_secure_cluster": True, "cdh_acl": "deny", **ONE}, ""),
        (1, {}, 'acl = "deny"'),
        (1, ONE, f'retry_join = ["s1"]\n{BY_COMMAND}'),
    ],
)
def test_harmless_keys_give_a_secure_cluster_that_later_deploys_keep(tmp_path, servers, keys, toml):
    fleet = fleet_with(tmp_path, keys, toml, servers=servers)
    assert MANUAL not in ends(0, fleet.deploy()).text
    assert set(clusters_of(fleet)) == {fleet.world.cluster.ca_digest}
    # `init` and `join` refuse a host with one of these lines.
    assert not {"ROLE", "BOOTSTRAP_EXPECT"} & {key for host in fleet.hosts.values() for key in host.variables(SETTINGS)}
    assert "plan: change nothing" in ends(0, fleet.deploy()).text
    assert not (tmp_path / MADE_KEY).exists()


@pytest.mark.parametrize("key", ["ssh_hostname", "cdh_host_ip"])
def test_servers_to_join_are_known_by_their_addresses_and_are_written(tmp_path, key):
    fleet = fleet_with(tmp_path, {})
    address = fleet.hosts["s1"].address
    set_keys(fleet, cdh_secure_cluster=None, cdh_join=[address])
    fleet.project.more_data["s1"][key] = address
    ends(0, fleet.deploy())
    assert all(clusters_of(fleet))
    assert fleet.hosts["a"].read(SETTINGS).count(f'RETRY_JOIN="{address}"') == 1


def test_a_client_with_a_join_token_leaves_the_other_hosts_secure(tmp_path):
    fleet = fleet_with(tmp_path, {})
    fleet.project.more_data["s1"] |= ONE
    fleet.project.more_data["b"] |= {"cdh_join_token_file": "/token"}
    ends(0, fleet.deploy(limit="s1,a"))
    assert clusters_of(fleet)[:2] == [fleet.world.cluster.ca_digest] * 2


def test_a_deploy_that_was_interrupted_before_init_still_gives_a_secure_cluster(tmp_path):
    fleet = fleet_with(tmp_path, {"cdh_join": ["s1"], **ONE})
    fleet.hosts["s1"].write(SETTINGS, with_block("", ['RETRY_JOIN="s1"']).encode())
    ends(0, fleet.deploy())
    assert all(clusters_of(fleet))


@pytest.mark.parametrize(
    ("servers", "keys", "toml", "remedy"),
    [
        (1, {"cdh_bootstrap_expect": 3}, "", "cdh_bootstrap_expect of s1 is 3; set it to 1"),
        (3, ONE, "", "cdh_bootstrap_expect of s1 is 1; set it to 3"),
        (1, ONE, 'management_token_file = "/token"', "would not use consul.management_token_file"),
    ],
)
def test_a_key_that_cannot_take_effect_is_refused(tmp_path, servers, keys, toml, remedy):
    fleet = fleet_with(tmp_path, keys, toml, servers=servers)
    assert remedy in ends(1, fleet.deploy()).text
    assert fleet.world.trace.steps == []


@pytest.mark.parametrize(
    ("keys", "toml"),
    [
        ({"cdh_join": ["s1", "192.0.2.99"]}, ""),
        ({"cdh_join": "provider=aws tag_key=consul tag_value=server"}, ""),
        ({}, f'retry_join = ["consul.example"]\n{BY_COMMAND}'),
    ],
)
def test_a_doubt_is_refused_and_both_printed_choices_work(tmp_path, keys, toml):
    fleet = fleet_with(tmp_path, ONE | keys, toml)
    refusal = ends(1, fleet.deploy()).text
    assert ('"cdh_secure_cluster": True' in refusal, fleet.world.trace.steps) == (True, [])
    set_keys(fleet, cdh_secure_cluster=False, **ONE, **keys)
    assert f"{MANUAL}cdh_secure_cluster" in ends(0, fleet.deploy(dry=True)).text
    set_keys(fleet, cdh_secure_cluster=True, **ONE, **keys)
    ends(0, fleet.deploy())
    assert all(clusters_of(fleet))


def test_the_key_of_an_earlier_cluster_does_not_decide_for_new_hosts(tmp_path):
    fleet = fleet_with(tmp_path, ONE)
    write_key(tmp_path / MADE_KEY)
    assert "delete it to start a secure cluster" in ends(1, fleet.deploy()).text
    (tmp_path / MADE_KEY).unlink()
    ends(0, fleet.deploy())
    assert all(clusters_of(fleet))


@pytest.mark.parametrize(
    ("keys", "toml", "choice"),
    [
        ({"cdh_secure_cluster": False}, "", "cdh_secure_cluster"),
        ({"cdh_open_gossip": True}, "", "cdh_open_gossip"),
        ({"cdh_acl": "off"}, "", "cdh_acl"),
        ({"cdh_gossip_key": "secrets/key"}, "", "cdh_gossip_key"),
        ({}, 'gossip_key_file = "/etc/key"', "consul.gossip_key_file"),
        ({}, 'acl = "allow"', "consul.acl"),
    ],
)
def test_a_choice_or_an_own_secret_gives_a_manual_cluster_and_the_plan_says_so(tmp_path, keys, toml, choice):
    text = ends(0, fleet_with(tmp_path, ONE | keys, toml).deploy(dry=True)).text
    assert f"{MANUAL}{choice}\n" in text
    assert 'BOOTSTRAP_EXPECT="1"' in text


@pytest.mark.parametrize(("down", "limit"), [("", ""), ("", "c"), ("s1", "c")])
@pytest.mark.parametrize("join", ["s1 s2 s3", "consul.example"])
@pytest.mark.parametrize("has_key", [True, False])
def test_a_manual_fleet_of_such_an_inventory_stays_as_it_is(tmp_path, monkeypatch, join, down, limit, has_key):
    # Fake hosts get a leader only by `init`, so their membership is hidden afterwards.
    fleet = fleet_with(tmp_path, {}, servers=3)
    ends(0, fleet.deploy())
    monkeypatch.setattr(Scripts, "read_member", lambda *_: "")
    monkeypatch.setattr(Agent, "gossip_look", lambda *_: {})
    for name, host in fleet.hosts.items():
        role = ['ROLE="server"', 'BOOTSTRAP_EXPECT="3"'] if name in fleet.project.servers else []
        host.write(SETTINGS, with_block("", [f'RETRY_JOIN="{join}"', *role]).encode())
    fleet.add_host("c")
    set_keys(fleet, cdh_secure_cluster=None, cdh_bootstrap_expect=3, cdh_join=join)
    if has_key:
        write_key(tmp_path / MADE_KEY)
    else:
        fleet.hosts["c"].write(SETTINGS, b"OPEN_GOSSIP=yes\n")
    if down:
        fleet.host_down(down)
    text = ends(0, fleet.deploy(dry=True, limit=limit)).text
    assert f'+RETRY_JOIN="{join}"' in text
    assert ("+GOSSIP_KEY_FILE=" in text) == has_key
    assert (MANUAL in text, "cluster: none ->" in text, "-ROLE" in text) == (False, False, False)


def planned_by_pyinfra(tmp_path, answers):
    host = fake(tmp_path, answers | as_it_should_be(), cdh_role="server", **ONE)
    return plan({"@fake/a": host})["@fake/a"]


def test_pyinfra_alone_refuses_a_new_server_without_a_choice(tmp_path):
    outcome = planned_by_pyinfra(tmp_path, {})
    assert (outcome.is_good, outcome.changed) == (False, ())
    assert "cdh_secure_cluster = False" in outcome.reason


def test_pyinfra_alone_changes_nothing_on_a_server_of_a_secure_cluster(tmp_path):
    member = ["digest", "complete", '{"role": "server", "datacenter": "dc1"}']
    outcome = planned_by_pyinfra(tmp_path, {"read_member": member})
    assert (outcome.reason, outcome.changed) == ("", ())
