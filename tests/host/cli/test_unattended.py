"""The loop of consul-docker-host-join.service, and the agent while it waits."""

import pytest

from host_program.cli import join
from host_program.settings import FILE, load_host
from tests.host.conftest import SCRIPTS

JOIN = "run/consul-docker-host/consul.d/join.json"


def test_without_a_key_it_ends_at_once(host, capsys):
    # pytest's standard input raises an error when it is read.
    assert join.join_unattended(load_host(str(host.root)), []) == 0
    assert capsys.readouterr() == ("", "")


def test_it_logs_each_reason_once_and_ends_when_the_key_is_removed(host, monkeypatch, capsys):
    host.put(FILE, "JOIN_TOKEN_FILE=/token\n")
    steps = {3: ("/token", ""), 7: (FILE, "")}
    pauses = []

    def sleep(seconds):
        pauses.append(seconds)
        if len(pauses) in steps:
            host.put(*steps[len(pauses)])

    monkeypatch.setattr(join.time, "sleep", sleep)
    assert join.join_unattended(load_host(str(host.root)), []) == 0
    assert pauses == [2, 4, 8, 16, 30, 30, 30]
    missing, empty = capsys.readouterr().err.splitlines()
    assert "/token cannot be read" in missing
    assert "/token is empty" in empty


@pytest.mark.parametrize(("line", "joins"), [("", False), ("ROLE=server", True)])
def test_only_an_idle_agent_loses_its_servers_while_it_waits(host, line, joins):
    host.put(FILE, f"JOIN_TOKEN_FILE=/token\nRETRY_JOIN=192.0.2.1\n{line}\n")
    host.call(f"{SCRIPTS}/apply", "--render")
    assert (host.root / JOIN).exists() is joins
