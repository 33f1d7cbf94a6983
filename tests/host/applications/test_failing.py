"""Which containers the deploy hears of while it waits."""

import os
import time
from types import SimpleNamespace

import pytest

from host_program.applications import compose, failing, serving
from host_program.applications.project import Application, Record, Service
from host_program.consul.api import Answer
from host_program.system.process import Done
from tests.host.applications.test_serving import container

CRASH = {"Status": "restarting", "ExitCode": 1}
LOG = "; its log: wrong password ${DB_PASSWORD}\n"


@pytest.fixture
def printed(monkeypatch, tmp_path, capfd):
    """Give what the command prints of a container, ten seconds after the request for an update."""
    built_in = SimpleNamespace(registrator=False)
    shop = Application(
        SimpleNamespace(root=str(tmp_path), path=lambda path: f"{tmp_path}{path}", built_in=built_in), "shop"
    )
    shop.write(shop.secrets, "DB_PASSWORD=made-up-value\n")
    shop.write(shop.requested, "new")
    os.utime(shop.host.path(shop.requested), (0, time.time() - 10))
    monkeypatch.setattr(failing.selection, "selected", lambda _: ["never-started", "shop"])
    monkeypatch.setattr(failing.docker, "may_ask", lambda: True)
    monkeypatch.setattr(serving.api, "ask", lambda *_: Answer(200, {}))
    monkeypatch.setattr(serving, "run", lambda *_: Done(0, "2027-01-01T00:00:00Z wrong password made-up-value", ""))
    monkeypatch.setattr(Application, "fingerprint", lambda _: "new")

    def run(*, since=60, recorded="new", digest="new", is_job=False, age=1, **state):
        found = container(age=age, labels={compose.DIGEST: digest}, **state)
        monkeypatch.setattr(serving, "containers", lambda _: [found])
        monkeypatch.setattr(Application, "record", lambda _: Record(recorded, {"web": Service("new", is_job=is_job)}))
        assert failing.main(shop.host, [str(time.time() - since)]) == 0
        return capfd.readouterr().out

    return run


@pytest.mark.parametrize(
    ("given", "text"),
    [
        (CRASH, "keeps restarting: it exited with 1"),
        ({"Status": "exited"}, "has stopped: it exited with 0"),
        ({"Status": "exited", "ExitCode": 3, "is_job": True}, "has stopped: it exited with 3"),
    ],
)
def test_a_new_container_that_exits_is_reported_without_its_secrets(printed, given, text):
    assert printed(**given) == f"failing shop: shop-web-1 {text}{LOG}"


@pytest.mark.parametrize(
    "given",
    [
        pytest.param({}, id="still starting"),
        pytest.param({"Status": "exited", "is_job": True}, id="a finished job"),
        pytest.param({"Status": "exited", "ExitCode": 143, "age": 600}, id="stopped by Compose"),
        pytest.param({**CRASH, "since": 5}, id="the fix is not unpacked"),
        pytest.param({**CRASH, "recorded": "old"}, id="the fix is being pulled"),
        pytest.param({**CRASH, "digest": "old"}, id="the container is not replaced yet"),
    ],
)
def test_a_good_release_gets_no_false_alarm(printed, given):
    assert printed(**given) == ""
