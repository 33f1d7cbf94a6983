"""Which agents DISPOSABLE marks, and how a rotation and `status` count the marked members."""

import pytest

from host_program.cli import status
from host_program.cluster import manage, rotation
from host_program.consul import api
from host_program.system.output import Failure
from tests.host.cluster.member_kit import as_member, new_host, rendering, write

MARK = {"advertise_reconnect_timeout": "10m1s"}


@pytest.mark.parametrize(
    ("lines", "role", "theirs", "is_marked"),
    [
        ("DISPOSABLE=yes", "", "", True),
        ("DISPOSABLE=yes", "client", "", True),
        ("DISPOSABLE=no", "client", "", False),
        ("", "client", "", False),
        ("DISPOSABLE=yes", "server", "", False),
        ("DISPOSABLE=yes\nROLE=server\nBOOTSTRAP_EXPECT=1", "", "", False),
        ("DISPOSABLE=yes", "", "server = true", False),
        ("DISPOSABLE=yes", "", "server = {{", False),
    ],
)
def test_only_a_client_is_marked(rendered, tmp_path, lines, role, theirs, is_marked):
    host = write(new_host(rendered, tmp_path, lines), "/etc/consul.d/role.hcl", theirs)
    _, documents = rendering(as_member(host, role) if role else host)
    assert documents.get("disposable") == (MARK if is_marked else None)


@pytest.mark.parametrize(
    ("reason", "tries"), [("2/3 nodes reported success", 9), ("Permission denied", rotation.TRIES)]
)
def test_the_keyring_is_asked_until_gossip_has_noticed_a_death(monkeypatch, reason, tries):
    calls = []

    def call(*arguments, **_):
        calls.append(arguments)
        if len(calls) < 9:
            raise Failure(reason)
        return []

    monkeypatch.setattr(manage, "call", call)
    if tries < 9:
        with pytest.raises(Failure, match=reason):
            rotation.count_receivers(None)
    else:
        rotation.count_receivers(None)
    assert len(calls) == tries


def test_status_counts_no_disposable_host_as_failed(rendered, tmp_path, monkeypatch):
    members = [
        {"Name": "a", "Addr": "192.0.2.1", "Status": 4, "Tags": {"rc_tm": "10m1s"}},
        {"Name": "b", "Addr": "192.0.2.2", "Status": 1, "Tags": {"rc_tm": "10m1s"}},
        {"Name": "c", "Addr": "192.0.2.3", "Status": 4, "Tags": {"rc_tm": "10m0s"}},
    ]
    monkeypatch.setattr(api, "ask", lambda *_: api.Answer(api.OK, members))
    assert [text for _, text in status.node(new_host(rendered, tmp_path), api.Answer(api.OK, {}))][2:] == [
        "3: 1 alive, 1 failed, 1 disposable and gone",
        "c  192.0.2.3  failed  client",
        "b  192.0.2.2  alive  client, disposable",
        "a  192.0.2.1  failed  client, disposable",
    ]
