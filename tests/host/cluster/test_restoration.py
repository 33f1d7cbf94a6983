"""Which backups belong to a host's cluster, and which applications a new server keeps."""

import io
import json

import pytest

from host_program import state
from host_program.applications import plan, project, selection, serving
from host_program.cluster import enrol, new_server, restoration
from host_program.cluster.archive import Backup, Manifest
from host_program.cluster.join_token import JoinToken
from host_program.consul import admission
from host_program.consul.config import agent_config
from host_program.consul.rendering.member import cluster_id
from host_program.settings import FILE, load_host, membership
from host_program.system.changes import Change
from host_program.system.output import Failure
from tests.host.cluster.member_kit import as_member, new_host, rendering, write
from tests.support.authorities import authorities

DATA = {"db": ["volume data"], "shop": [], "wiki": []}
LEFT_CA = "/etc/consul-docker-host/left-20260101T000000Z/cluster/ca.pem"


@pytest.fixture(scope="module")
def cas(tmp_path_factory):
    return authorities(tmp_path_factory.mktemp("cas"))


def backup_of(ca="", settings="", datacenter="east"):
    manifest = Manifest(
        created="2026-01-01 00:00:00 UTC",
        node="one",
        cluster=cluster_id(ca) if ca else "",
        datacenter=datacenter,
        domain="consul",
        ports="8300 8301 8302",
        servers={"one": "192.0.2.1:8300"},
        clients={"two": "192.0.2.2:8301"},
        settings={},
        lacks="",
    )
    files = {"settings": settings.encode(), **({"cluster/ca.pem": ca.encode()} if ca else {})}
    return Backup("a.tar.gz", manifest, files, io.BytesIO(), 0)


def server_with(rendered, root, ca):
    host = as_member(new_host(rendered, root), "server", {membership.CA: ca, membership.CA_KEY: "key"})
    rendering(host)
    return host


@pytest.mark.parametrize(("own", "saved"), [("first", "first"), ("extended", "first"), ("first", "extended")])
def test_a_backup_and_a_token_belong_to_the_cluster_before_and_after_an_extension(rendered, tmp_path, cas, own, saved):
    host = server_with(rendered, tmp_path, cas[own])
    token = JoinToken("server", "east", "consul", "", [], cas[saved], "", "", 0)
    assert restoration._require_same(host, backup_of(cas[saved])) is None
    assert enrol.require_same(host, token) is None


@pytest.mark.parametrize(("saved", "datacenter"), [("other", "east"), ("", "east"), ("first", "west")])
def test_a_backup_of_another_cluster_is_refused(rendered, tmp_path, cas, saved, datacenter):
    host = server_with(rendered, tmp_path, cas["first"])
    with pytest.raises(Failure, match=f"is of another cluster .* one in {datacenter} made it .* check the file"):
        restoration._require_same(host, backup_of(cas.get(saved, ""), datacenter=datacenter))


@pytest.fixture
def host(rendered, tmp_path, monkeypatch):
    """Give a new host that has started all its applications. A restart of a unit removes one that is not selected."""
    made = new_host(rendered, tmp_path)
    write(made, f"{project.SHIPPED}/index.json", json.dumps([{"name": name, "data": DATA[name]} for name in DATA]))
    for name in DATA:
        write(made, f"{project.SHIPPED}/{name}.files", "")
        write(made, state.APPLICATION_STARTED(name), "")

    def restart(application):
        assert application.name not in selection.selected(load_host(made.root))
        return Change("application", "remove", lambda: application.started.remove(made))

    monkeypatch.setattr(plan.systemd, "show", lambda *_, **__: {})
    monkeypatch.setattr(plan, "restart", restart)
    monkeypatch.setattr(plan, "wait", lambda *_: True)
    monkeypatch.setattr(serving, "containers", lambda _: [])
    return made


def remaining(host, backup):
    """Return the applications that still run, which must be those of the next boot."""
    new_server.limit_applications(host, backup)
    assert project.started(host) == selection.selected(load_host(host.root))
    return project.started(host)


@pytest.mark.parametrize(
    ("own", "former", "kept"),
    [
        ("", "APPLICATIONS=none\n", []),
        ("", "APPLICATIONS='db shop gone'\n", ["shop"]),
        ("", "", ["shop", "wiki"]),
        ("", "APPLICATIONS=all\nAPPLICATIONS=wiki\n", ["wiki"]),
        ("", "APPLICATIONS='shop\n", []),
        ("APPLICATIONS=db,shop\n", "APPLICATIONS=all\n", ["shop"]),
        pytest.param("APPLICATIONS=none\n", "", [], id="a killed restore has only changed the setting"),
    ],
)
def test_a_new_server_keeps_what_the_former_one_ran_without_data(host, cas, own, former, kept):
    assert remaining(write(host, FILE, own), backup_of(cas["first"], former)) == kept


def test_a_new_server_keeps_an_application_with_data_per_host(host, cas):
    index = [{"name": name, "data": DATA[name], "data_per_host": True} for name in DATA]
    write(host, f"{project.SHIPPED}/index.json", json.dumps(index))
    assert remaining(host, backup_of(cas["first"])) == list(DATA)


def test_a_volume_of_an_image_counts_as_data(host, cas, monkeypatch):
    mounts = {"shop": [{"Type": "volume", "RW": True}], "wiki": [{"Type": "bind", "RW": False}], "db": []}
    monkeypatch.setattr(serving, "containers", lambda application: [{"Mounts": mounts[application.name]}])
    assert remaining(host, backup_of(cas["first"])) == ["wiki"]


@pytest.mark.parametrize(
    ("name", "left", "kept"),
    [("two", "extended", list(DATA)), ("one", "first", list(DATA)), ("one", "other", []), ("copy", "first", [])],
)
def test_only_a_former_member_of_that_cluster_keeps_its_applications(host, cas, name, left, kept):
    write(host, LEFT_CA, cas[left])
    host = write(host, FILE, f"NODE_NAME={name}\n")
    assert remaining(host, backup_of(cas["first"], "APPLICATIONS=none\n")) == kept


def test_containers_that_stay_stop_the_restore(host, cas, monkeypatch):
    monkeypatch.setattr(plan, "restart", lambda _: Change("application", "remove", lambda: None))
    with pytest.raises(Failure, match="the containers of db are not removed, so the cluster is not restored yet"):
        new_server.limit_applications(host, backup_of(cas["first"]))


@pytest.mark.parametrize("has_key", [False, True])
def test_a_new_server_stays_open_to_the_clients_of_a_cluster_without_a_gossip_key(rendered, tmp_path, has_key):
    backup = backup_of()
    backup.manifest.settings.update(ACL="off", CONSUL_ACCESS="open")
    if has_key:
        backup.files["secrets/GOSSIP_KEY_FILE"] = b"a" * 43 + b"="
    server = restoration._install_settings(new_host(rendered, tmp_path), backup)
    theirs = agent_config.read(server)
    assert (admission.is_closed(server, theirs), admission.is_kept_open(server, theirs)) == (False, not has_key)


def test_a_host_that_forbids_open_gossip_refuses_a_backup_without_a_key(rendered, tmp_path):
    backup = backup_of()
    backup.manifest.settings.update(ACL="off", CONSUL_ACCESS="open")
    host = write(new_host(rendered, tmp_path), FILE, "OPEN_GOSSIP=no\n")
    with pytest.raises(Failure, match=r"has no gossip key.* nothing is changed.* set OPEN_GOSSIP=yes"):
        restoration._install_settings(host, backup)
    assert load_host(host.root).values["ROLE"] == "client"
