"""A rotation retires the package's management tokens, and names one that it does not know."""

from __future__ import annotations

import pytest

from host_program.cluster import acl


@pytest.mark.parametrize(("description", "is_known"), [("Initial Management Token", True), ("First token", False)])
def test_a_management_token_is_retired_or_named(monkeypatch, capsys, description, is_known):
    token = {
        "AccessorID": "a1",
        "SecretID": "s",
        "Description": description,
        "Policies": [{"Name": "global-management"}],
    }
    calls = []
    monkeypatch.setattr(acl.store, "read", lambda *_: "own")
    monkeypatch.setattr(acl.manage, "call", lambda _, method, *__: calls.append(method) or [token])
    acl.retire_others(None)
    assert calls == (["GET", "PUT"] if is_known else ["GET"])
    assert ('a1 ("First token") is not known' in capsys.readouterr().out) != is_known
