"""A restore into a running cluster, with a real Consul: it can be undone, and opens no prefix again."""

import os
import shlex
import time
from pathlib import Path

import pytest

from host_program.cli import cluster
from host_program.cluster import acl, backups, manage, preconditions, restoration
from host_program.consul import secret_files
from host_program.consul.admin import command
from host_program.settings import FILE, membership
from host_program.system.output import Failure
from tests.host.cluster import server_kit
from tests.host.cluster.member_kit import rendering, write
from tests.host.cluster.server_kit import readable
from tests.host.judge import consul_program


@pytest.fixture
def server(rendered, tmp_path, monkeypatch):
    """Give a server with the tokens of release 0.9.0, on a host without systemd and with a dummy certificate."""
    monkeypatch.setattr(secret_files, "have", lambda _: False)
    monkeypatch.setattr(preconditions, "require_running", lambda _: None)
    host = server_kit.new_server(rendered, tmp_path)
    rendering(host)
    with server_kit.running_server(host, tmp_path):
        server_kit.create_former_tokens(host)
        yield host


def put(host, value, key="order"):
    manage.call(host, "PUT", f"kv/{key}", value)


def value_of(host):
    return manage.ask(host, "kv/order?raw").value


def back_up(host):
    path = host.path("/old.tar.gz")
    cluster.backup(host, file=path)
    return path


def way_back(output):
    """Return the arguments of the last command that the output names."""
    program, *arguments = shlex.split(output.rpartition("To return to it, run: ")[2].splitlines()[0])
    assert program == "consul-docker-host"
    return arguments


@pytest.mark.parametrize("setting", ["", "BACKUP_DIR=", "BACKUP_DIR=/srv/backups\nBACKUP_KEEP=1"])
def test_the_named_file_undoes_a_restore_also_within_one_second(server, capsys, monkeypatch, setting):
    put(server, "old")
    files = [back_up(server)]
    put(server, "later")
    server = write(server, FILE, f"{setting}\n")
    now = time.time()
    monkeypatch.setattr(time, "time", lambda: now)
    for expected in ("old", "later", "old"):
        content = Path(files[-1]).read_bytes()
        cluster.restore(server, file=files[-1], yes=True)
        assert (value_of(server), Path(files[-1]).read_bytes()) == (expected, content)
        name, file = way_back(capsys.readouterr().out)
        assert (name, Path(file).stat().st_mode & 0o777) == ("restore", 0o600)
        files.append(file)
    assert len(set(files)) == 4
    assert backups.outdated([Path(file).name for file in files], "new", 1) == []


def test_nothing_is_restored_until_the_present_data_can_be_saved(server):
    old = back_up(server)
    put(server, "later")
    write(server, membership.BACKUP_DIR, "not a directory")
    with pytest.raises(Failure, match=r"nothing is changed.*set BACKUP_DIR="):
        cluster.restore(server, file=old, yes=True)
    assert value_of(server) == "later"
    cluster.restore(write(server, FILE, "BACKUP_DIR=/srv/backups\n"), file=old, yes=True)
    assert value_of(server) is None


def test_the_repetition_of_an_interrupted_restore_saves_what_was_written_since(server, capsys, monkeypatch):
    old = back_up(server)
    put(server, "later")
    marker = membership.path(membership.FORMING)
    monkeypatch.setattr(restoration, "_rebuild", restoration._load)
    cluster.restore(write(server, marker, ""), file=old)
    assert value_of(server) is None
    Path(server.path(marker)).unlink()
    cluster.restore(server, file=way_back(capsys.readouterr().out)[1], yes=True)
    assert value_of(server) == "later"


def test_a_plain_snapshot_is_restored_only_after_the_present_data_is_saved(server, capfd, monkeypatch):
    monkeypatch.setattr(os, "environ", {"PATH": str(consul_program().parent)})
    old = server.path("/old.snap")
    assert command.main(server, ["snapshot", "save", old]) == 0
    put(server, "later")
    assert (command.main(server, ["snapshot", "restore", old]), value_of(server)) == (0, None)
    assert (command.main(server, way_back(capfd.readouterr().out)[1:]), value_of(server)) == (0, "later")
    with pytest.raises(Failure, match="nothing is restored"):
        command.main(server, ["snapshot", "restore", f"-token={server_kit.secret_of(server, 'open')}", old])


@pytest.mark.parametrize(("is_closed", "still_open"), [(True, []), (False, ["vault/"])])
def test_a_backup_of_the_former_release_leaves_the_prefixes_as_they_are(server, is_closed, still_open):
    put(server, "secret", "vault/core/keyring")
    old = back_up(server)
    if is_closed:
        manage.call(server, "DELETE", "kv/vault/?recurse")
    acl.update_policies(server)
    cluster.restore(server, file=old, yes=True)
    assert manage.ask(server, "kv/vault/core/keyring?raw").value == "secret"
    assert [readable(server, level) for level in ("read", "keys", "open")] == [still_open] * 3
