"""The host prints the codes in `check --json` by which the deploy knows the state of an application."""

from unittest.mock import Mock

import pytest

from host_program.cli.check import as_json
from host_program.health.checks import Line, application
from host_program.health.checks.application import NOT_STARTED, UNANSWERED, Seen


@pytest.mark.parametrize(
    ("seen", "is_running", "code"),
    [
        ({"has_job": True}, False, "application-working"),
        ({"awaited": "its unit waits for the job a"}, True, "application-working"),
        ({}, True, "application-finishing"),
        ({}, False, "application-outdated"),
        ({"fault": NOT_STARTED}, False, "application-not-started"),
        ({"fault": UNANSWERED}, False, "application-unanswered"),
        ({"fault": "web has stopped", "container": "web"}, False, ""),
        ({"is_current": True}, False, ""),
    ],
)
def test_the_line_of_an_application_has_its_code(monkeypatch, seen, is_running, code):
    monkeypatch.setattr(application.project, "key_problem", lambda _host: None)
    unit = Mock(is_masked=False, is_failing=False, is_running=is_running, has_job=seen.pop("has_job", False))
    (finding,) = application.check(Mock(applications=[Seen("shop", unit, **seen)], withheld=()))
    (line,) = as_json((Line("application", finding),))["links"]
    assert (line["code"], line["application"]) == (code, "shop")
