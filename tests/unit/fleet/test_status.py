"""The state of a fleet, against pyinfra's fake hosts."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from consul_docker_host.fleet.status import report_status
from tests.unit.fleet.test_session import KEPT, LEFT, as_it_should_be, check_of, fake

ITSELF = {
    "node": "n",
    "address": "192.0.2.1",
    "datacenter": "dc1",
    "role": "client",
    "consul": "1.22.7",
    "joined": True,
}


def test_each_host_has_its_line_and_what_differs(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    right = as_it_should_be() | {"agent.py": json.dumps(ITSELF)}
    hosts = {"@fake/a": fake(tmp_path, right), "@fake/b": fake(tmp_path, right, cdh_datacenter="eu-1")}
    assert report_status({"@fake/a": hosts["@fake/a"]}, as_json=False) == 0
    assert capsys.readouterr().out.splitlines()[1].split() == [
        *("@fake/a", "0.1.0", "client", "dc1", "1.22.7", "yes", "ok", "-"),
    ]
    assert report_status(hosts, as_json=True) == 1
    report = json.loads(capsys.readouterr().out)
    assert [row["drift"] for row in report["hosts"]] == [[], ["Set what differs between hosts", "Apply the settings"]]
    assert '/etc/default/consul-docker-host: +DATACENTER="eu-1"' in report["hosts"][1]["differences"]


def test_a_host_that_is_not_ok_has_its_reason(tmp_path, capsys):
    items = [
        {"name": "dns", "state": "ok", "text": "answers", "remedy": ""},
        {"name": "backup", "state": "warn", "text": "is three days old", "remedy": "consul-docker-host backup"},
    ]
    answers = {"agent.py": json.dumps(ITSELF), "check.sh": json.dumps({"state": "warn", "links": items})}
    assert report_status({"@fake/a": fake(tmp_path, as_it_should_be() | answers)}, as_json=False) == 1
    last = capsys.readouterr().out.splitlines()[-1]
    assert last == "@fake/a: backup: is three days old -> consul-docker-host backup"


def test_each_warning_about_applications_and_data_is_shown_once(tmp_path, capsys):
    answers = {"agent.py": json.dumps(ITSELF), "check.sh": check_of(KEPT, LEFT)}
    hosts = {"@fake/a": fake(tmp_path, as_it_should_be() | answers)}
    report_status(hosts, as_json=False)
    assert capsys.readouterr().out.splitlines()[2:] == [
        "@fake/a: warning: application: shop: keeps its own a.db",
        "  rm  'a.db'",
        "@fake/a: warning: data: db has left db_data",
        f"  {LEFT['remedy']}",
    ]
    report_status(hosts, as_json=True)
    (row,) = json.loads(capsys.readouterr().out)["hosts"]
    assert [each | {"state": "warn"} for each in row["warnings"]] == [KEPT, LEFT]
    assert (row["drift"], row["reason"]) == ([], "application: shop: keeps its own a.db -> rm 'a.db'")


def test_a_host_with_the_package_whose_check_is_not_understood_is_unknown(tmp_path, capsys):
    assert report_status({"@fake/a": fake(tmp_path, as_it_should_be() | {"check.sh": "Killed"})}, as_json=True) == 1
    assert json.loads(capsys.readouterr().out)["hosts"][0]["health"] == "unknown"
