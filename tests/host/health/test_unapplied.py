"""`check` names a setting that is not applied yet, and blames no other item for it."""

import json
import os
import time

import pytest

from host_program import restarts, state
from host_program.settings import APPLY, load_host, shell
from host_program.system.changes import execute
from tests.host.healthy import in_process


@pytest.fixture
def faults(healthy, monkeypatch, capsys):
    """Give what returns the faults of a host whose units have started a minute ago with the applied settings."""
    command = in_process(healthy, monkeypatch, capsys)
    healthy.host.configure("NODE_NAME=host-a\n")
    save(healthy)
    for record in (state.CONSUL_STARTED, state.REGISTRAR_STARTED, state.DNSMASQ_STARTED):
        start(healthy, record, time.time() - 60)

    def lines(code):
        links = json.loads(command("check", "--json", code=code))["links"]
        return [(each["name"], each["text"], each["remedy"]) for each in links if each["state"] != "ok"]

    return lines


def save(healthy):
    assert execute(shell.save(load_host(str(healthy.host.root))))


def start(healthy, record, moment):
    host = load_host(str(healthy.host.root))
    healthy.host.write(record[1:], restarts.fingerprint(host, restarts.consul(host)))
    os.utime(healthy.host.root / record[1:], (moment, moment))


@pytest.mark.parametrize(
    ("text", "key"),
    [
        ("NODE_NAME=host-a\nCONSUL_ACCESS=dns\n", "CONSUL_ACCESS"),
        ("NODE_NAME=host-a\nTAG_LABELS=traefik.\n", "TAG_LABELS"),
        ("NODE_NAME=host-a\nUPSTREAMS=10.0.0.2\n", "UPSTREAMS"),
        ("", "NODE_NAME"),
    ],
)
def test_a_changed_setting_is_named_until_it_is_applied(healthy, faults, text, key):
    healthy.host.configure(text)
    assert faults(1) == [("settings", f"changed, but not applied yet: {key}", APPLY)]
    # The guard follows the file by itself.
    healthy.load_rules()
    assert faults(1) == [("settings", f"changed, but not applied yet: {key}", APPLY)]
    save(healthy)
    assert faults(0) == []


def test_a_guard_without_rules_is_still_broken(healthy, faults):
    healthy.host.configure("NODE_NAME=host-a\nCONSUL_ACCESS=dns\n")
    healthy.set_answer("guard", "")
    assert [name for name, _, _ in faults(2)] == ["settings", "guard"]


def test_a_setting_that_needs_no_apply_or_that_a_restart_has_read_is_no_warning(healthy, faults):
    healthy.host.configure("NODE_NAME=host-a\nDRAIN_SECONDS=1\nDATACENTER=dc1\n")
    start(healthy, state.CONSUL_STARTED, time.time() + 1)
    assert faults(0) == []
