"""--host KEY=VALUE: the rules of a host, and the lines of its settings file."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.host_keys import host_values, settings_text

ADDRESS = "169.254.1.1"


def test_values_become_lines_and_a_list_collects_them():
    pairs = ["ROLE=client", "role=Server", "RETRY_JOIN='provider=aws tag_key=a'", "RETRY_JOIN=10.0.0.1 b", "HOST_IP="]
    lines = 'ROLE=server\nRETRY_JOIN="provider=aws tag_key=a;10.0.0.1;b"\nHOST_IP=\n'
    assert settings_text(host_values(pairs, ADDRESS)) == lines


@pytest.mark.parametrize(
    ("pair", "wanted"),
    [
        ("RETRY_JION=hidden", "--host RETRY_JION: unknown key\n  did you mean RETRY_JOIN?"),
        ("consul.bind_addr=hidden", "--host consul.bind_addr: unknown key\n  did you mean HOST_IP?"),
        ("ROLE", "--host ROLE: is not KEY=VALUE"),
        ("ROLE=boss", '--host ROLE: "boss" must be client or server'),
        ("DATACENTER=", "--host DATACENTER: is empty"),
        ("NODE_NAME=a\nROLE=server", "--host NODE_NAME: contains a character that cannot be printed"),
        (f"UPSTREAMS={ADDRESS}", f'--host UPSTREAMS: "{ADDRESS}" is dnsmasq itself'),
        ("GOSSIP_KEY_FILE=hidden", "--host GOSSIP_KEY_FILE: must be an absolute path"),
        ("RETRY_JOIN=provider=aws secret_access_key=hidden", "--host RETRY_JOIN: secret_access_key is a secret"),
    ],
)
def test_a_mistake_is_named_without_a_secret(pair, wanted):
    with pytest.raises(BuildError) as raised:
        host_values([pair], ADDRESS)
    assert str(raised.value).startswith(wanted)
    assert "hidden" not in str(raised.value)
