"""A project whose overlay exempts only our address from a proxy passes `cdh test`, so that its pipeline deploys."""

import importlib

import pytest


def test_only_the_warning_about_the_domains_is_excused(monkeypatch, pytestconfig):
    pytestconfig.addinivalue_line("markers", "cdh_required")
    checks = importlib.import_module("consul_docker_host.acceptance.checks")
    item = {"name": "environment", "state": "warn", "text": "sets a proxy", "remedy": "add", "code": "proxy-gets-names"}
    monkeypatch.setattr(checks, "findings", lambda _: [item])
    monkeypatch.setattr(checks, "expected_warnings", lambda _: {})
    monkeypatch.setattr(checks, "eventually", lambda *given, **_: next(filter(callable, given))())
    checks.assert_green(None)

    item["code"] = ""
    with pytest.raises(AssertionError, match="sets a proxy"):
        checks.assert_green(None)
