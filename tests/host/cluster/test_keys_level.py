"""The level "keys": when it is the default, what a real Consul allows at it, and how older clusters get its token."""

import json
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from host_program import state
from host_program.cluster import acl, fetch, manage, renewal, upkeep
from host_program.consul import access, api, secret_files
from host_program.consul.admin import maintenance
from host_program.containers.registrar.options import read_options
from host_program.health.checks import api as api_item
from host_program.settings import FILE, LIBRARY, load_host, membership
from tests.host.cluster.member_kit import as_member, new_host, rendering, write
from tests.host.cluster.server_kit import ADDRESS, new_tokens, running_server, secret_of, status
from tests.host.dns_cluster import wait_until
from tests.support.programs import conda

RECORD = state.FORMER_CHOICE("CONSUL_ACCESS")


@pytest.fixture
def host(rendered, tmp_path, monkeypatch):
    # openssl would refuse the dummy certificate.
    monkeypatch.setattr(secret_files, "have", lambda _: False)
    return new_host(rendered, tmp_path)


def as_older_member(host, role="client", more=None):
    """Return the host with a membership as release 0.8.0 wrote it."""
    as_member(host, role, more)
    Path(host.path(membership.path(membership.KEYS_TOKEN))).unlink()
    return load_host(host.root)


def default_token(host):
    return rendering(host)[1]["token-default"]["acl"]["tokens"]["default"]


def finding(host):
    """Return what `check` says about the level; empty if it says nothing."""
    agent = SimpleNamespace(advertised="192.0.2.9", itself=api.Answer(200, {}))
    found = api_item._answering(SimpleNamespace(host=host, consul=SimpleNamespace(agent=agent)), "there")
    said = found.text.partition("; ")[2]
    return said and f"{found.state}: {said} -> {found.remedy}"


def test_keys_is_the_default_only_with_our_acls(host):
    assert (access.level(host), finding(host)) == ("open", "")
    assert access.level(write(host, FILE, "ACL=deny\n")) == "open"
    host = as_member(write(host, FILE, ""), "client")
    assert (access.level(host), default_token(host), finding(host)) == ("keys", "keys.token", "")
    assert not RECORD.exists(host)
    assert access.level(write(host, FILE, "ACL=off\n")) == "open"


@pytest.mark.parametrize(("is_member", "line"), [(False, ""), (False, "ACL=deny"), (True, "ACL=allow")])
def test_keys_without_our_acls_only_reads_and_check_says_so(host, is_member, line):
    host = write(as_member(host, "client") if is_member else host, FILE, f"CONSUL_ACCESS=keys\n{line}\n")
    assert access.level(host) == "read"
    assert "127.0.0.0/8" in rendering(host)[1]["access"]["http_config"]["allow_write_http_from"]
    assert "warn: containers can only read, because the level keys needs the ACLs of a cluster of init" in finding(host)


@pytest.mark.parametrize(("level", "may_redirect"), [("keys", False), ("read", False), ("open", True), ("full", True)])
def test_checks_follow_redirects_only_where_containers_may_register(host, level, may_redirect):
    host = write(as_member(host, "client"), FILE, f"CONSUL_ACCESS={level}\n")
    assert (access.level(host), read_options(host).may_redirect) == (level, may_redirect)


def test_keys_only_reads_until_the_cluster_has_its_token(host):
    host = write(as_older_member(host), FILE, "CONSUL_ACCESS=keys\n")
    assert default_token(host) == "read.token"
    assert "the cluster has no token for the level keys -> upgrade consul-docker-host on the servers" in finding(host)


def test_an_older_member_keeps_open_until_a_level_is_chosen(host):
    host = as_older_member(host)
    assert (default_token(host), RECORD.read(host)) == ("open.token", "open\n")
    assert finding(host).startswith("ok: any container can redirect or hide any service")
    assert "upgrade consul-docker-host on the servers" in finding(host)
    host = write(host, membership.path(membership.KEYS_TOKEN), "keys.token\n")
    assert default_token(host) == "open.token"
    assert "HTTP checks that redirect, run: consul-docker-host set CONSUL_ACCESS=keys" in finding(host)
    assert default_token(write(host, FILE, "CONSUL_ACCESS=kyes\n")) == "open.token"
    assert RECORD.exists(host)
    for level in ("open", "keys"):
        host = write(host, FILE, f"CONSUL_ACCESS={level}\n")
        assert (default_token(host), finding(host), RECORD.exists(host)) == (f"{level}.token", "", False)
    assert default_token(write(host, FILE, "")) == "keys.token"


@pytest.mark.parametrize("level", ["open", "keys", "read"])
def test_the_level_of_the_package_overrides_the_former_default(host, level):
    rendering(as_older_member(host))
    write(host, membership.path(membership.KEYS_TOKEN), "keys.token\n")
    built_in = json.loads(Path(host.path(f"{LIBRARY}/defaults.json")).read_text())
    built_in["keys"]["CONSUL_ACCESS"]["value"] = level
    host = write(host, f"{LIBRARY}/defaults.json", json.dumps(built_in))
    assert (default_token(host), RECORD.exists(host), finding(host)) == (f"{level}.token", False, "")


def create_older_tokens(host, files):
    """Create and publish the tokens as a server of release 0.8.0 does."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(acl, "create_keys_token", lambda *_: None)
        patch.setattr(acl, "DENYING", ())
        acl.create_tokens(host, files)
        acl.publish(host, for_servers=False, new=files)


@pytest.fixture
def consul(host, tmp_path):
    """Make the host the only server of a real cluster of release 0.8.0."""
    files = new_tokens()
    host = as_older_member(host, "server", files)
    with running_server(host, tmp_path) as judge:
        create_older_tokens(host, files)
        yield judge


@pytest.fixture
def server(host, consul):
    assert consul.process.poll() is None
    return load_host(host.root)


def is_valid(host, secret):
    return api.ask(host, "acl/token/self", token=secret).is_ok


def test_a_container_writes_keys_and_takes_locks_but_changes_no_service(server):
    upkeep.refresh_keys_token(server)
    server = write(server, FILE, "CONSUL_ACCESS=keys\n")
    manage.call(server, "PUT", "agent/token/default", {"Token": default_token(server)})
    database = {"Name": "db", "Address": "192.0.2.7", "Check": {"TTL": "1h", "Status": "passing"}}
    assert status(server, "PUT", "agent/service/register", database, secret_of(server, "registrator")) == 200
    wait_until(lambda: manage.ask(server, "health/service/db?passing").value, "db is in the catalog")
    node = manage.ask(server, "agent/self").text("Config", "NodeName")
    forged = {"ID": "forged", "Service": "db", "Address": "192.0.2.66"}
    attempts = [
        ("PUT", "agent/service/register", {"Name": "db", "ID": "forged", "Address": "192.0.2.66"}),
        ("PUT", "agent/service/maintenance/db?enable=true", None),
        ("PUT", "agent/maintenance?enable=true", None),
        ("PUT", "agent/service/deregister/db", None),
        ("PUT", "agent/check/fail/service:db", None),
        ("PUT", "agent/check/register", {"Name": "hide", "TTL": "1h"}),
        ("PUT", "catalog/register", {"Node": node, "SkipNodeUpdate": True, "Service": forged}),
        ("PUT", "catalog/deregister", {"Node": node, "ServiceID": "db"}),
        ("POST", "query", {"Name": "db", "Service": {"Service": "other"}}),
        ("PUT", "event/fire/deploy", None),
        ("GET", f"kv/{acl.MEMBER_SECRETS}", None),
    ]
    assert {each[1]: status(server, *each) for each in attempts} == {each[1]: 403 for each in attempts}
    assert status(server, "PUT", "txn", [{"Service": {"Verb": "set", "Node": node, "Service": forged}}]) == 409
    listed = api.ask(server, "health/service/db?passing", token="").value
    assert [each["Service"]["Address"] for each in listed] == ["192.0.2.7"]
    session = api.ask(server, "session/create", method="PUT", token="").text("ID")
    for path in ("kv/article", f"kv/leader?acquire={session}", f"kv/leader?release={session}"):
        assert api.ask(server, path, method="PUT", token="").value is True
    maintenance.switch(server, None, "db", is_on=True)
    maintenance.switch(server, None, "", is_on=True)
    assert [each.service for each in maintenance.read(server, None)] == ["", "db"]
    # The control: the same requests succeed at the level "open".
    manage.call(server, "PUT", "agent/token/default", {"Token": secret_of(server, "open")})
    assert [status(server, *each) for each in attempts[:2]] == [200, 200]


@pytest.fixture(scope="module")
def traefik_program():
    """Download it before the test enters Consul's network."""
    return conda.TRAEFIK.path()


@pytest.mark.slow
def test_traefik_routes_by_the_catalog_without_a_token(traefik_program, server):
    upkeep.refresh_keys_token(server)
    manage.call(server, "PUT", "agent/token/default", {"Token": secret_of(server, "keys")})
    # Consul's own API stands for the web server.
    web = {"Name": "web", "Address": ADDRESS, "Port": 8500, "Tags": ["traefik.http.routers.web.rule=PathPrefix(`/`)"]}
    assert status(server, "PUT", "agent/service/register", web, secret_of(server, "registrator")) == 200
    options = ("--global.checkNewVersion=false", "--entryPoints.web.address=127.0.0.1:8000")
    provider = (f"--providers.consulCatalog.{each}" for each in (f"endpoint.address={ADDRESS}:8500", "watch=true"))
    with subprocess.Popen([traefik_program, *options, *provider]) as traefik:
        try:
            wait_until(lambda: api.ask(server, "status/leader", token="", at=("127.0.0.1", 8000)).is_ok, "a route")
        finally:
            traefik.kill()


def test_a_client_gets_the_token_only_from_upgraded_servers_and_keeps_its_level(server, rendered, tmp_path):
    invitation = SimpleNamespace(role="client", secret=manage.token(server))
    files = fetch.read_files(server, invitation)
    assert sorted(files) == sorted(acl.MEMBER_FILES)
    client = as_older_member(new_host(rendered, tmp_path / "client"), "client", files)
    assert not upkeep.refresh_keys_token(client)
    assert [upkeep.refresh_keys_token(each) for each in (server, client, server, client)] == [True, True, False, False]
    assert is_valid(server, secret_of(client, "keys"))
    assert [default_token(each) for each in (server, client)] == [secret_of(server, "open")] * 2
    assert fetch.read_files(server, invitation)[membership.KEYS_TOKEN].strip() == secret_of(server, "keys")


def test_a_join_token_of_an_upgraded_server_brings_the_token_at_once(server):
    acl.publish(server, for_servers=False)
    files = fetch.read_files(server, SimpleNamespace(role="client", secret=manage.token(server)))
    assert is_valid(server, files[membership.KEYS_TOKEN].strip())


@pytest.mark.parametrize("is_by_older_server", [False, True])
def test_a_rotation_replaces_the_token(server, monkeypatch, is_by_older_server):
    monkeypatch.setattr(renewal, "_activate", lambda _: None)
    upkeep.refresh_keys_token(server)
    former, files = secret_of(server, "keys"), {**new_tokens(), membership.GOSSIP_KEY: f"{'B' * 43}=\n"}
    acl.write_rotation(server, acl.Rotation(files, [], [], []))
    (create_older_tokens if is_by_older_server else acl.create_tokens)(server, files)
    renewal.take(server, files)
    upkeep.refresh_keys_token(server)
    new = secret_of(server, "keys")
    assert (new != former, is_valid(server, former), is_valid(server, new)) == (True, True, True)
    acl.remove_rotation(server)
    # An older server does not know the token, so the next upkeep of a newer one retires it.
    (upkeep.refresh_keys_token if is_by_older_server else acl.retire_others)(server)
    assert (is_valid(server, former), is_valid(server, new)) == (False, True)
