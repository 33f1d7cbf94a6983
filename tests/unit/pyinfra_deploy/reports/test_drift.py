"""What a deploy says of a host that has missed a rotation, or whose setting does not fit it."""

import json

import pytest

from tests.unit.pyinfra_deploy.kit import with_drive
from tests.unit.pyinfra_deploy.reports.test_closing import BROKEN, DEPLOY, OLDER
from tests.unit.pyinfra_deploy.ssh.test_session import as_it_should_be, fake

pytestmark = pytest.mark.slow

WITH_FORMER = f"drive.Recorder._can_return = lambda *_: True\n{DEPLOY}"
MISSED = "this host has missed a rotation of the cluster's secrets, or was expelled: the servers refuse its token"
LINE = {"name": "consul", "state": "broken", "text": MISSED, "remedy": "", "code": "missed-rotation", "application": ""}


def deploy(tmp_path, answers, options=None, **data):
    hosts = {
        "@fake/a": fake(tmp_path, as_it_should_be() | OLDER),
        "@fake/b": fake(tmp_path, as_it_should_be() | OLDER | answers, **data),
    }
    return with_drive(WITH_FORMER, json.dumps([hosts, options or {}, False])).splitlines()


@pytest.mark.parametrize(
    ("answers", "options"),
    [
        ({"read_check": json.dumps({"links": [LINE]})}, {}),
        ({"read_check": json.dumps({"links": [LINE]})}, {"dry": True}),
        ({"healthy.py": {"success": False, "stderr": f"consul: {MISSED} -> join"}}, {}),
    ],
    ids=["before the first wave", "dry", "known only after its upgrade"],
)
def test_a_missed_rotation_has_its_command_and_no_rollback(tmp_path, answers, options):
    lines = deploy(tmp_path, answers, options)
    (place,) = (number for number, line in enumerate(lines) if line.startswith("@fake/b: unhealthy at"))
    assert "@fake/b has missed a rotation" in lines[place]
    assert lines[place + 1].endswith("consul-docker-host token | ssh @fake/b consul-docker-host join -")
    assert ("deploy.rollback" in lines[-2], lines[-1]) == (False, "1")


def test_another_fault_still_has_its_rollback(tmp_path):
    assert "deploy.rollback" in deploy(tmp_path, BROKEN)[-2]


@pytest.mark.parametrize(("data", "count"), [({"cdh_host_interface": "eth1"}, 1), ({}, 0)])
def test_a_setting_is_named_by_its_key_in_the_inventory_if_that_sets_it(tmp_path, data, count):
    fault = {"success": False, "stderr": "this host has no IPv4 address on eth1 yet (HOST_INTERFACE=eth1)"}
    lines = deploy(tmp_path, {"apply.sh": fault}, **data)
    advice = "@fake/b: the inventory sets HOST_INTERFACE by cdh_host_interface; correct it there"
    assert sum(line.startswith(advice) for line in lines) == count
