"""The command that answers the deploy; test_agent.py of the deploy runs it as that sends it."""

from unittest.mock import Mock

import pytest

from host_program.cli import deploy
from host_program.consul import api


def test_a_refusal_that_is_not_utf_8_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api, "fetch", lambda *_, **__: (500, b"no \xff keyring"))
    reply = deploy.answer(deploy.Agent(Mock(values={"MANAGEMENT_TOKEN_FILE": ""}), "", "key"), deploy.change_gossip, [])
    assert reply == {"state": "refused", "text": "no \ufffd keyring 500"}


@pytest.mark.parametrize(
    ("status", "body", "reply"),
    [
        (429, b'{"Healthy": false}', {"value": {"Healthy": False}}),
        (429, b"rate limit exceeded", {}),
        (403, b"Permission denied", {}),
    ],
)
def test_the_report_on_unhealthy_servers_is_passed_on(monkeypatch, status, body, reply):
    monkeypatch.setattr(api, "fetch", lambda *_, **__: (status, body))
    assert (
        deploy.read_api(deploy.Agent(Mock(values={"MANAGEMENT_TOKEN_FILE": ""}), "", ""), "operator/autopilot/health")
        == reply
    )
