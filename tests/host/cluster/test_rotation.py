"""The parts of a rotation that need no cluster: its options, the stored keyring, and stored registrations."""

import json
from pathlib import Path

import pytest

from host_program.cli.arguments import parse_arguments
from host_program.cli.cluster import rotate
from host_program.cli.commands import COMMANDS
from host_program.consul.config import effective
from host_program.consul.stored import data
from host_program.system.output import Failure
from tests.host.cluster.member_kit import GOSSIP_KEY, as_member, new_host, rendering, write

OTHER_KEY = "B" * 43 + "="
DATA = "/opt/consul"


@pytest.fixture
def member(rendered, tmp_path):
    host = as_member(new_host(rendered, tmp_path), "client")
    rendering(host)
    return host


def test_nodes_are_given_one_by_one_or_with_commas():
    parsed = parse_arguments("rotate", COMMANDS["rotate"], ["--expel", "a,b", "--force", "--expel=c"])
    assert parsed == {"force": True, "expel": ["a,b", "c"]}


@pytest.mark.parametrize(
    "line", ["--expel", "--expel --force", "--expel a --finish", "--force=1", "web-3", "--expel ,"]
)
def test_a_wrong_option_is_a_usage_error(line):
    with pytest.raises(Failure) as caught:
        rotate(None, **parse_arguments("rotate", COMMANDS["rotate"], line.split()))
    assert caught.value.code == 3


@pytest.mark.parametrize(
    ("text", "is_kept"),
    [
        (json.dumps([OTHER_KEY, GOSSIP_KEY]), True),
        (json.dumps([GOSSIP_KEY, OTHER_KEY]), False),
        (json.dumps([OTHER_KEY]), False),
        ("", False),
    ],
)
def test_a_start_uses_the_stored_keyring_only_before_the_member_has_the_new_key(member, text, is_kept):
    files = [f"{DATA}/{name}" for name in (data.LAN_KEYRING, data.WAN_KEYRING)]
    for file in files:
        write(member, file, text)
    data.prepare_keyring(member, effective.read(member))
    assert [Path(member.path(file)).exists() for file in files] == [is_kept] * 2


def test_only_the_token_of_a_registration_is_replaced(member):
    definition = {"Tags": ["old"], "Meta": {"Token": "old"}}
    documents = {
        "services/a": {"Token": "old", "Service": definition},
        "checks/a": {"Check": definition, "Token": "old"},
        "services/b": {"Token": "the user's", "Service": definition},
    }
    for name, document in documents.items():
        write(member, f"{DATA}/{name}", json.dumps(document))
    assert data.replace_tokens(member, DATA, {"old": "newer"}) == []
    found = {name: json.loads(Path(member.path(f"{DATA}/{name}")).read_text()) for name in documents}
    assert found == {name: each | ({"Token": "newer"} if name[-1] == "a" else {}) for name, each in documents.items()}
