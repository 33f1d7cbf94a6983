"""The wait for a host's health ends early if the host has missed a rotation."""

import json
from types import SimpleNamespace

import pytest

from pyinfra_deploy.remote.scripts import healthy


@pytest.mark.parametrize(("code", "seconds"), [("missed-rotation", 15), ("", 120)])
def test_only_a_missed_rotation_is_not_awaited_until_the_timeout(monkeypatch, capfd, code, seconds):
    line = {"name": "consul", "state": "broken", "text": "fault", "remedy": "fix", "code": code}
    pauses = []
    monkeypatch.setattr(healthy, "time", SimpleNamespace(monotonic=lambda: sum(pauses), sleep=pauses.append))
    monkeypatch.setattr(healthy, "output_of", lambda *_, **__: "")
    monkeypatch.setattr(healthy, "run_check", lambda: json.dumps({"links": [line]}))
    assert (healthy.main("120", "[]", "[]"), sum(pauses)) == (1, seconds)
    assert capfd.readouterr().err == "consul: fault -> fix\n"
