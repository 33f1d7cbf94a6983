"""What a membership means for the settings and for Consul's files."""

import queue
import threading
from pathlib import Path

import pytest

from host_program import restarts, state
from host_program.cli import env
from host_program.cluster import store
from host_program.consul import secret_files
from host_program.consul.rendering import render
from host_program.settings import FILE, membership
from host_program.system.output import Failure
from tests.host.cluster.member_kit import CERTIFICATE, GOSSIP_KEY, KEY, as_member, new_host, rendering, write


@pytest.fixture
def host(rendered, tmp_path, monkeypatch):
    # openssl would refuse the dummy certificate.
    monkeypatch.setattr(secret_files, "have", lambda _: False)
    return new_host(rendered, tmp_path)


def tokens(documents):
    of_tokens = (
        each["acl"]["tokens"] for name, each in documents.items() if name.startswith("token-") and "acl" in each
    )
    return {purpose: token for each in of_tokens for purpose, token in each.items()}


def test_its_values_lie_between_the_built_in_ones_and_the_settings_file(host):
    keys = ("ROLE", "DATACENTER", "ACL", "BACKUP_DIR")
    assert [host.values[key] for key in keys] == ["client", "dc1", "off", ""]
    host = as_member(host, "server")
    assert [host.values[key] for key in keys] == ["server", "east", "deny", "/var/backups/consul-docker-host"]
    host = write(host, FILE, "\nBACKUP_DIR=/srv\n")
    assert (host.values["BACKUP_DIR"], host.source("BACKUP_DIR")) == ("/srv", f"{FILE}:2")
    assert host.source("ACL") == membership.DIRECTORY


def test_only_root_reads_its_secrets_and_it_is_never_replaced(host):
    host = as_member(host, "server")
    files = list(Path(host.path(membership.DIRECTORY)).iterdir())
    assert {file.name for file in files if file.stat().st_mode & 0o077} == {"member.json", "servers", "ca.pem"}
    with pytest.raises(Failure, match="cannot be written, and this host is unchanged"):
        as_member(host, "server", {membership.GOSSIP_KEY: "another"})
    assert store.read(host, membership.GOSSIP_KEY) == GOSSIP_KEY
    assert not Path(host.path(store.STAGED)).exists()


def test_a_command_that_waits_long_for_another_says_so(host, monkeypatch):
    said, steps = queue.Queue(), []
    monkeypatch.setattr(store, "_QUIET_SECONDS", 0.2)
    monkeypatch.setattr(store, "warn", said.put)

    def restore():
        with store.exclusive(host, "restore"):
            steps.append("restore")

    second = threading.Thread(target=restore)
    with store.exclusive(host, "join"):
        second.start()
        assert said.get(timeout=10) == "restore waits for another command, such as join or backup, to end"
        steps.append("join")
    second.join()
    assert steps == ["join", "restore"]
    assert said.empty()


def test_a_client_gets_its_certificate_from_the_servers(host):
    planned, documents = rendering(as_member(host, "client"))
    assert (planned.is_ok, planned.problems) == (True, ())
    assert documents["host"] == {"datacenter": "east", "server": False}
    assert documents["member"] == {"auto_encrypt": {"tls": True}}
    assert documents["transient"] == {"retry_join": ["192.0.2.1", "192.0.2.2"]}
    assert documents["acl"] == {"acl": {"enabled": True, "default_policy": "deny"}}
    assert documents["encrypt"]["encrypt"] == GOSSIP_KEY
    assert set(documents["tls"]["tls"]["defaults"]) == {"ca_file", "verify_incoming", "verify_outgoing"}
    assert tokens(documents) == {
        "agent": "agent.token",
        "config_file_service_registration": "services.token",
        "default": "keys.token",
        "dns": "dns.token",
    }


def test_a_server_starts_a_cluster_only_while_it_is_forming(host):
    host = as_member(host, "server", {membership.FORMING: "", membership.CLIENT_CA: CERTIFICATE + KEY})
    _, forming = rendering(host)
    ca = forming["transient"]["connect"]["ca_config"]
    assert (forming["transient"]["bootstrap"], ca["root_cert"], ca["private_key"]) == (True, CERTIFICATE, KEY)
    assert tokens(forming)["agent"] == "management.token"
    restarts.record(host, restarts.consul(host))
    _, formed = rendering(store.end_forming(host))
    assert formed["transient"] == {"retry_join": ["192.0.2.1", "192.0.2.2"]}
    assert formed["host"] == {"datacenter": "east", "server": True}
    assert formed["member"]["auto_encrypt"] == {"allow_tls": True}
    assert (tokens(formed)["agent"], tokens(formed)["initial_management"]) == ("agent.token", "management.token")
    assert not restarts.is_stale(host, restarts.consul(host))
    assert restarts.is_stale(host, restarts.consul_reloaded(host))


@pytest.mark.parametrize(
    ("level", "name"), [("full", "open"), ("open", "open"), ("keys", "keys"), ("read", "read"), ("dns", "dns")]
)
def test_the_level_chooses_the_default_token_and_blocks_no_endpoint(host, level, name):
    _, documents = rendering(write(as_member(host, "client"), FILE, f"CONSUL_ACCESS={level}\n"))
    assert tokens(documents)["default"] == f"{name}.token"
    assert "block_endpoints" not in str(documents)


def test_other_servers_cause_neither_a_restart_nor_a_reload(host):
    host = as_member(host, "client")
    rendering(host)
    restarts.record(host, restarts.consul(host))
    assert store.replace(host, membership.SERVERS, "192.0.2.3\n")
    assert rendering(host)[1]["transient"] == {"retry_join": ["192.0.2.3"]}
    assert not any(restarts.is_stale(host, each(host)) for each in (restarts.consul, restarts.consul_reloaded))


@pytest.mark.parametrize(
    ("name", "text"),
    [
        (membership.RECORD, ""),
        (membership.RECORD, "[]"),
        (membership.RECORD, '{"role": "server"}'),
        (membership.RECORD, '{"role": "leader", "datacenter": "east"}'),
        ("keys.token", ""),
        (membership.GOSSIP_KEY, ""),
    ],
)
def test_a_damaged_file_is_reported_and_changes_nothing_for_consul(host, name, text):
    host = as_member(host, "server")
    _, before = rendering(host)
    host = write(host, membership.path(name), text)
    planned, after = rendering(host)
    assert (planned.is_ok, after) == (False, before)
    assert membership.path(name) in str((host.problems, planned.problems))


def test_consul_does_not_start_without_knowing_its_role(host):
    host = write(as_member(host, "server"), membership.path(membership.RECORD), "")
    assert render.plan(host, mode="start").changes == ()
    assert not state.CONSUL_COMPLETE.exists(host)


@pytest.mark.parametrize(("role", "count"), [("server", 1), ("client", 0)])
def test_env_names_the_file_of_the_management_token(host, capsys, role, count):
    env.main(as_member(host, role))
    line = "export CONSUL_HTTP_TOKEN_FILE=/etc/consul-docker-host/cluster/management.token"
    assert capsys.readouterr().out.splitlines()[1:] == [line] * count
