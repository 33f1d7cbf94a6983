"""A rotation retires the package's management tokens, and names one that it does not know."""

from collections import defaultdict
from types import SimpleNamespace

import pytest

from host_program.cluster import acl, rotation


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


def test_the_end_of_a_rotation_names_a_join_token_for_servers_with_the_command_that_revokes_it(monkeypatch, capsys):
    tokens = [
        {
            "AccessorID": f"{role}00-1",
            "SecretID": role,
            "Description": f"consul-docker-host: join as a {role}",
            "Policies": [{"Name": policy}],
        }
        for role, policy in (("server", "global-management"), ("client", "consul-docker-host-join"))
    ]
    record = SimpleNamespace(is_open=True, files=defaultdict(str), former=[], _replace=lambda **_: None)
    monkeypatch.setattr(acl, "read_rotation", lambda _: record)
    for module, name in (
        (acl, "remove_rotation"),
        (rotation.renewal, "take"),
        (rotation, "_keep_only_key"),
    ):
        monkeypatch.setattr(module, name, lambda *_: None)
    monkeypatch.setattr(rotation, "_waiting", lambda *_: [])
    monkeypatch.setattr(acl.store, "read", lambda *_: "own")
    monkeypatch.setattr(acl.manage, "call", lambda _, method, *__: {"GET": tokens}[method])
    rotation.finish(None, is_forced=False)
    assert capsys.readouterr().out.splitlines() == [
        "The old gossip key and tokens are retired.",
        "A join token for servers is still valid. To revoke it: consul-docker-host token --revoke server00",
    ]
