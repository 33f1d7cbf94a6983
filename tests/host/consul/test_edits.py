"""An edit during Consul's start counts as read if it came before the agent's first output, and otherwise as pending."""

import json
from datetime import datetime, timedelta, timezone
from pathlib import Path
from types import SimpleNamespace

import pytest

from host_program import restarts, state
from host_program.consul import running
from host_program.consul.config import effective
from tests.host.cluster.member_kit import new_host, write
from tests.host.healthy import in_process
from tests.host.network import completed

FILE = "/etc/consul.d/site.json"
INVALID = '{"service": {"name": x}}'
OLD = '{"domain": "old"}'
NEW = '{"domain": "new"}'
# The file's text when the start is recorded, and after the edit.
EDITS = {
    "invalid removed": (INVALID, None),
    "fixed": (INVALID, NEW),
    "removed": (OLD, None),
    "added": (None, NEW),
    "changed": (OLD, NEW),
}


@pytest.fixture
def host_with_files(rendered, tmp_path):
    return write(new_host(rendered, tmp_path), FILE, "{}")


def put(host, text):
    if text is None:
        Path(host.path(FILE)).unlink()
    else:
        write(host, FILE, text)


def start_and_edit(host, edit):
    """Return the time of the edit."""
    before, after = EDITS[edit]
    put(host, before)
    restarts.record(host, restarts.consul(host))
    running.record(host, effective.read(host).config)
    put(host, after)
    return Path(host.path(FILE if after else "/etc/consul.d")).stat().st_ctime


def set_journal(monkeypatch, *, received, written, first="==> Starting Consul agent..."):
    stamp = datetime.fromtimestamp(written, timezone(timedelta(hours=2))).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3]
    lines = (first, f"{stamp}+0200 [INFO]  agent: started state syncer")
    log = "".join(f"{received:.6f} web-1 consul[7]: {line}\n" for line in lines)
    monkeypatch.setattr(running, "run", lambda *_: SimpleNamespace(out=log))


def corrected(host):
    itself = completed({"Config": {"Server": True}, "DebugConfig": {"DNSDomain": "described"}})
    running.correct(host, itself)
    return itself


@pytest.mark.parametrize("edit", EDITS)
def test_an_edit_before_the_agent_reads_its_files_is_in_effect(host_with_files, monkeypatch, edit):
    edited = start_and_edit(host_with_files, edit)
    set_journal(monkeypatch, received=edited + 1, written=edited + 1)
    itself = corrected(host_with_files)
    assert running.unknown(itself) == []
    assert itself["DebugConfig"]["DNSDomain"] == "described"
    assert not running.is_edited(host_with_files)


@pytest.mark.parametrize("edit", ["removed", "changed"])
@pytest.mark.parametrize(("received", "written"), [(-1, 1), (1, -1)], ids=["quiet agent", "late journal"])
def test_an_edit_after_the_agent_has_read_its_files_is_pending(host_with_files, monkeypatch, edit, received, written):
    edited = start_and_edit(host_with_files, edit)
    set_journal(monkeypatch, received=edited + received, written=edited + written)
    assert corrected(host_with_files)["DebugConfig"]["DNSDomain"] == "old"
    assert running.is_edited(host_with_files)


def test_an_edit_is_pending_if_the_journal_does_not_show_the_start(host_with_files, monkeypatch):
    edited = start_and_edit(host_with_files, "changed")
    set_journal(monkeypatch, received=edited + 1, written=edited + 1, first="other words")
    running.amend_records(host_with_files)
    assert running.is_edited(host_with_files)


def test_an_edit_during_the_start_does_not_hide_a_new_rendering(host_with_files, monkeypatch):
    edited = start_and_edit(host_with_files, "changed")
    set_journal(monkeypatch, received=edited + 1, written=edited + 1)
    write(host_with_files, f"{state.CONSUL_ABOVE}/host.json", '{"datacenter": "other"}')
    running.amend_records(host_with_files)
    assert running.is_edited(host_with_files)


def test_check_reports_changed_files_without_the_names_of_fields(healthy, monkeypatch, capsys):
    healthy.host.write(state.CONSUL_STARTED[1:], "0 0\n")
    report = json.loads(in_process(healthy, monkeypatch, capsys)("check", "--json", code=1))
    texts = [line["text"] for line in report["links"] if line["state"] != "ok"]
    assert texts == ["its configuration files have changed since its start, so other items may miss a fault"]
