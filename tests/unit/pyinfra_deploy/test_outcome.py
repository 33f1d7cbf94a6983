"""The report: a table with what to do for each host, and JSON that says the same."""

import json

import pytest

from pyinfra_deploy.outcome import Outcome, State, as_json, summary

GOOD = Outcome(host="a", state=State.OK, before="0.0.9", after="0.1.0", changed=("Install",), seconds=1.25)
FULL = Outcome(host="b", state=State.FAILED, step="Install", reason="E: No space left on device")


def test_the_table_has_versions_changes_and_a_remedy() -> None:
    lines = summary([GOOD, FULL])
    assert lines[1].split() == ["a", "0.0.9", "->", "0.1.0", "1", "yes", "1.2", "ok"]
    assert lines[3:] == (
        'b: failed at "Install": E: No space left on device',
        "  free some space on the host (consul-docker-host check names a large log), then rerun the deploy",
    )


@pytest.mark.parametrize(
    ("state", "reason", "remedy"),
    [
        (State.UNREACHABLE, "Authentication error (password=*)", "set ssh_user"),
        (State.UNREACHABLE, "Could not connect ([Errno 113])", "check that the host is up"),
        (State.FAILED, "connection lost: the host no longer answers", "the connection was lost"),
        (State.FAILED, "anything else", "it resumes where it stopped"),
        (State.UNHEALTHY, "dns: no answer -> restart", "ssh b consul-docker-host check"),
    ],
)
def test_each_fault_has_a_remedy(state: State, reason: str, remedy: str) -> None:
    assert remedy in Outcome(host="b", state=state, reason=reason).remedy


def test_json_is_ok_only_when_every_host_is_and_nothing_stopped() -> None:
    assert json.loads(as_json([GOOD], ""))["ok"] is True
    assert json.loads(as_json([GOOD], "stopped at wave 1"))["ok"] is False
    report = json.loads(as_json([GOOD, FULL], ""))
    assert report["ok"] is False
    assert report["hosts"][1]["remedy"].startswith("free some space")


def test_the_files_that_a_host_has_kept_are_listed_with_the_remedy():
    outcomes = [Outcome(host="a", state=State.OK, kept=("/etc/motd", "/etc/b")), Outcome(host="b", state=State.OK)]
    assert summary(outcomes)[3:] == (
        "a: has not taken the package's /etc/motd, /etc/b",
        "  a host keeps its own version of a file, unless overlay.replace names it",
    )
    assert [each["kept"] for each in json.loads(as_json(outcomes, ""))["hosts"]] == [["/etc/motd", "/etc/b"], []]


def test_the_applications_of_each_host_are_listed():
    outcomes = [GOOD, Outcome(host="b", state=State.OK, applications=("db", "shop"))]
    assert [line.split("  ")[-1].strip() for line in summary(outcomes)] == ["applications", "-", "db, shop"]
    assert [each["applications"] for each in json.loads(as_json(outcomes, ""))["hosts"]] == [[], ["db", "shop"]]
