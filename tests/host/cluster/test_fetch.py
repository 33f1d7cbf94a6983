"""`join` tells servers that do not answer from a cluster that lacks the secrets."""

import pytest

from host_program.cluster import fetch
from host_program.cluster.join_token import JoinToken
from host_program.consul import api
from host_program.system.output import Failure

TOKEN = JoinToken("client", "east", "consul", "8300 8301 8302", ["192.0.2.1"], "", "", "", 0)


@pytest.mark.parametrize(
    ("status", "remedy"),
    [
        (0, "repeat the command"),
        (429, "repeat the command"),
        (500, "repeat the command"),
        (403, "print a new token"),
        (404, "print a new token"),
    ],
)
def test_a_new_token_is_advised_only_if_the_servers_have_answered(monkeypatch, status, remedy):
    monkeypatch.setattr(api, "fetch", lambda *_, **__: (status, b""))
    with pytest.raises(Failure, match=remedy):
        fetch.read_files(None, TOKEN)
