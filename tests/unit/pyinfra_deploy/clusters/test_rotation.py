"""What stops a fleet's rotation before it changes a host."""

import pytest

from pyinfra_deploy.clusters import rotation
from pyinfra_deploy.clusters.rotation import Rotation
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.ssh.session import silent
from pyinfra_deploy.steps.cluster import Member

HOSTS = {"a": {"cdh_role": "server"}, "b": {}, "c": {}}
SERVER, CLIENT = Member(cluster="ours", role="server"), Member(cluster="ours", role="client")


def rotation_of(monkeypatch, members, **options):
    def members_of(hosts, role):
        return {name: members[name] for name in rotation.names_of(hosts, role)}

    monkeypatch.setattr(rotation, "members_of", members_of)
    return Rotation(**{"hosts": HOSTS, "expel": (), "is_forced": False, "tell": silent, "say": print, **options})


@pytest.mark.parametrize(
    ("member", "reason"), [(None, "does not answer"), (Member(cluster="theirs"), "is not in the cluster of a")]
)
def test_a_host_that_would_miss_the_secrets_needs_force(monkeypatch, member, reason):
    members = {"a": SERVER, "b": CLIENT, "c": member}
    with pytest.raises(DeployStoppedError, match="nothing is changed"):
        rotation_of(monkeypatch, members).run()
    forced = rotation_of(monkeypatch, members, is_forced=True)
    assert (forced.entry_of(HOSTS).servers, forced.left_out) == (("a",), {"c": reason})


def test_a_disposable_client_that_is_gone_needs_no_force(monkeypatch):
    hosts = {name: {**data, "cdh_disposable": "yes"} for name, data in {**HOSTS, "d": HOSTS["a"]}.items()}
    members = {"a": SERVER, "b": CLIENT, "c": None, "d": SERVER}
    going = rotation_of(monkeypatch, members)
    assert (going.entry_of(hosts).servers, going.left_out) == (("a", "d"), {"c": "does not answer"})
    with pytest.raises(DeployStoppedError, match="nothing is changed"):
        rotation_of(monkeypatch, {**members, "d": None}).entry_of(hosts)


def test_a_cluster_that_init_has_not_made_is_refused(monkeypatch):
    with pytest.raises(DeployStoppedError, match="in a cluster of init"):
        rotation_of(monkeypatch, dict.fromkeys(HOSTS, Member()), is_forced=True).run()


@pytest.mark.parametrize(
    ("name", "data"),
    [("web-3", {}), ("web-3.example.com", {}), ("192.0.2.3", {}), ("other", {"ssh_hostname": "192.0.2.3"})],
)
def test_an_expelled_host_must_not_be_in_the_inventory(monkeypatch, name, data):
    members = [{"Name": "web-3", "Addr": "192.0.2.3"}]
    monkeypatch.setattr(rotation, "first_answer", lambda *_, **__: members)
    expelling = rotation_of(monkeypatch, {}, expel=["web-3"])
    expelling.refuse_expelled(HOSTS, HOSTS)
    with pytest.raises(DeployStoppedError, match=f"remove {name} from the inventory"):
        expelling.refuse_expelled({**HOSTS, name: data}, HOSTS)


def test_nobody_is_expelled_without_the_list_of_members(monkeypatch):
    monkeypatch.setattr(rotation, "first_answer", lambda *_: None)
    with pytest.raises(DeployStoppedError, match="a does not list the cluster's members"):
        rotation_of(monkeypatch, {}, expel=["web-3"]).refuse_expelled(HOSTS, {"a": HOSTS["a"]})
