"""The registrar keeps an application out of DNS if its storage has changed, or if its host was replaced."""

import json
import os
import shutil
import time
from datetime import UTC, datetime
from itertools import count

import pytest

from host_program import state
from host_program.consul import api
from host_program.containers.registrar import data_guard, engine, held, replacement
from host_program.settings import load_host

DAY = 86400
BUILT = time.time() - 30 * DAY
DISK = {"Type": "bind", "Source": "/mnt/data", "Destination": "/data", "RW": True}
ANONYMOUS = {"Type": "volume", "Name": "a" * 64, "Destination": "/data", "RW": True}


def timestamp(moment):
    return datetime.fromtimestamp(moment, UTC).isoformat().replace("+00:00", "Z")


def write(directory, name, days_ago):
    directory.mkdir(exist_ok=True)
    (directory / name).write_text("rows")
    os.utime(directory / name, (time.time() - days_ago * DAY,) * 2)
    return directory


@pytest.fixture
def start(host, monkeypatch):
    """Give a function that starts db on a directory, and returns why it has no name."""
    monkeypatch.setattr(engine, "look_up", lambda *_: {"Created": timestamp(BUILT)})
    host.write(state.APPLICATION_STARTED("db")[1:], "")
    (host.root / state.STATE[1:]).mkdir(parents=True, exist_ok=True)
    pids = count(1000)

    def run(directory, days_ago, mount=DISK, labels=None, *, policy="always", may_write=True):
        process = host.root / f"proc/{(pid := next(pids))}/root"
        process.mkdir(parents=True)
        directory.mkdir(exist_ok=True)
        (process / "data").symlink_to(directory)
        container = {
            "Id": "1",
            "Name": "/db-main-1",
            "Image": "db",
            "Config": {"Labels": {held.PROJECT: "db", **(labels or {})}},
            "HostConfig": {"RestartPolicy": {"Name": policy}},
            "State": {"Pid": pid, "StartedAt": timestamp(time.time() - days_ago * DAY)},
            "Mounts": [mount],
        }
        objection = data_guard.find_objection(load_host(str(host.root)), "db", [container], may_write=may_write)
        return objection.reason if objection else ""

    return run


@pytest.fixture
def disk(start, tmp_path):
    """Give the directory from which db has served for ten days."""
    assert start(tmp_path / "disk", 10) == ""
    return write(tmp_path / "disk", "table", 9)


def test_the_empty_mount_point_is_refused_at_each_boot_although_the_program_has_filled_it(start, disk, tmp_path):
    empty = write(tmp_path / "empty", "table", 4.9)
    assert "/mnt/data" in start(empty, 5, may_write=False)
    assert "/mnt/data" in start(empty, 5)
    assert start(disk, 4) == ""
    assert "/mnt/data" in start(empty, 3)


def test_an_old_file_in_the_mount_point_is_no_copy(start, disk, tmp_path):
    assert "/mnt/data" in start(write(tmp_path / "empty", "NOT_MOUNTED", 20), 5)


def test_a_replica_may_delete_its_files(start, disk):
    (disk / "table").unlink()
    assert start(disk, 5) == ""


def test_a_copy_of_the_files_takes_the_place_of_the_disk(start, disk, tmp_path):
    copy = write(tmp_path / "copy", "table", 9)
    assert start(copy, 5) == ""
    assert "/mnt/data" in start(disk, 4)


def test_a_copy_of_files_that_were_never_changed_is_accepted(start, tmp_path):
    assert start(write(tmp_path / "disk", "picture", 20), 10) == ""
    assert start(write(tmp_path / "copy", "picture", 20), 5) == ""


def test_the_files_of_the_image_do_not_make_a_new_volume_a_copy(start, tmp_path):
    assert start(write(tmp_path / "first", "default", 40), 10, ANONYMOUS) == ""
    assert "the volume at /data" in start(write(tmp_path / "second", "default", 40), 5, ANONYMOUS | {"Name": "b" * 64})


def test_a_missing_share_is_noticed_although_the_share_takes_no_mark(start, tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError

    with monkeypatch.context() as share:
        share.setattr(os, "setxattr", refuse)
        assert (start(tmp_path / "share", 10), start(tmp_path / "share", 9)) == ("", "")
    assert "/mnt/data" in start(tmp_path / "empty", 5)


@pytest.mark.parametrize(
    "options",
    [
        {"labels": {"consul-docker-host.disposable": "/data"}},
        {"mount": DISK | {"RW": False}},
        {"mount": DISK | {"Source": "/run/db"}},
        {"mount": DISK | {"Source": "/var/log"}},
        {"mount": ANONYMOUS, "policy": "no"},
    ],
)
def test_what_is_no_data_may_be_lost(start, tmp_path, options):
    assert start(tmp_path / "disk", 10, **options) == ""
    shutil.rmtree(tmp_path / "disk")
    assert start(tmp_path / "disk", 5, **options) == ""


@pytest.fixture
def consul(host, monkeypatch):
    """Give Consul's answer for the key, on a host with the ID a."""
    host.write(state.DATA_ID[1:], "a")
    found = {"status": 404, "value": None}
    monkeypatch.setattr(api.Client, "ask", lambda *_: api.Answer(**found))
    monkeypatch.setattr(api.Client, "request", lambda *words: found.update(status=200, value=json.loads(words[-1])))
    return found


def record(host, number, holder, replaced):
    holding = {"application": "db", "number": number, "holders": {"host": holder}, "replaced": replaced}
    host.write(state.DEPLOY_RECORD[1:], json.dumps({"data": [holding]}))
    return load_host(str(host.root))


def test_a_replaced_host_remembers_that_and_restores_the_key(host, start, disk, consul):
    own = record(host, 1, "a", {})
    consul.update(status=200, value={"db a": 2})
    assert replacement.exchange(own)
    consul.update(status=404, value=None)
    assert replacement.exchange(own)
    assert ("replaced" in start(disk, 5), consul["value"]) == (True, {"db a": 2})


@pytest.mark.parametrize("value", [{"db a": 2}, {"db b": 9, "wiki a": 9}, {"db a": "9"}, [9], None])
def test_a_former_replacement_or_that_of_another_host_does_not_count(host, start, disk, consul, value):
    consul.update(status=200, value=value)
    replacement.exchange(record(host, 3, "a", {}))
    assert start(disk, 5) == ""


def test_an_accepted_replacement_stays_accepted_until_the_next_one(host, start, disk, consul):
    replacement.accept(record(host, 2, "b", {"a": 2}), "db")
    record(host, 5, "b", {"a": 2})
    assert start(disk, 5) == ""
    record(host, 7, "b", {"a": 7})
    assert "replaced" in start(disk, 4)


def test_data_per_host_needs_no_choice(host, start, disk, consul):
    record(host, 2, "b", {"a": 2})
    host.write("usr/share/consul-docker-host/applications/index.json", '[{"name": "db", "data_per_host": true}]')
    assert start(disk, 5) == ""


@pytest.mark.parametrize(("status", "is_answered"), [(403, True), (404, True), (500, False), (0, False)])
def test_only_a_missing_server_makes_a_host_wait(host, consul, status, is_answered):
    consul.update(status=status)
    assert replacement.exchange(record(host, 1, "a", {})) == is_answered
