"""Which keys `leave` resets, so that nothing brings the host back."""

import pytest

from host_program.cluster.retirement import idle_keys
from host_program.settings import load_host, with_settings
from host_program.settings.membership import Member


@pytest.mark.parametrize(
    ("member", "built_in", "lines", "changes"),
    [
        (Member("server", "dc1"), {}, "NODE_NAME=a BACKUP_KEEP=3", {}),
        (Member("client", "dc1"), {}, "JOIN_TOKEN_FILE=/a RETRY_JOIN=b", {"JOIN_TOKEN_FILE": None, "RETRY_JOIN": None}),
        (None, {}, "ROLE=server BOOTSTRAP_EXPECT=1", {"ROLE": None, "BOOTSTRAP_EXPECT": None}),
        (None, {}, "ACL=deny GOSSIP_KEY_FILE=/a CONSUL_ACCESS=dns", {"ACL": None, "GOSSIP_KEY_FILE": None}),
        (None, {"ROLE": "server", "JOIN_TOKEN_COMMAND": "a"}, "", {"ROLE": "client", "JOIN_TOKEN_COMMAND": ""}),
        (None, {"RETRY_JOIN": "a"}, "RETRY_JOIN=b", {"RETRY_JOIN": ""}),
    ],
)
def test_the_host_becomes_an_idle_client(rendered, member, built_in, lines, changes):
    host = load_host(str(rendered))._replace(member=member)
    host.built_in.keys.update({key: host.built_in.keys[key]._replace(value=each) for key, each in built_in.items()})
    assert idle_keys(with_settings(host, lines.replace(" ", "\n"))) == changes
