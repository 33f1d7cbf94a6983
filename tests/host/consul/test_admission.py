"""An agent without a gossip key admits nobody, unless its gossip is open by a setting or was so before an upgrade."""

import base64
import json
from typing import Any

import pytest

from host_program.cli import main
from tests.host.conftest import FakeHost
from tests.host.consul.test_secret_files import KEY, give

FILE = "etc/default/consul-docker-host"
RECORD = "var/lib/consul-docker-host/former-choices/OPEN_GOSSIP"
OWN = "etc/consul.d/site.json"
SERVER = "ROLE=server\nBOOTSTRAP_EXPECT=1\n"
DATA = {"data_dir": "/opt/consul"}
TWO_MEMBERS = "alive: a 10.0.0.1:8301\nalive: b 10.0.0.2:8301\n"


def started(host: FakeHost, lines: str = "", **own: object) -> dict[str, Any]:
    """Render as before a start of Consul, and return the values that it reads."""
    host.write(OWN, json.dumps(DATA | own))
    host.configure(lines)
    host.script("render", "consul")
    values: dict[str, Any] = {}
    for directory in ("run/consul-docker-host/base.d", "etc/consul.d", "run/consul-docker-host/consul.d"):
        for path in sorted((host.root / directory).glob("*.json")):
            values |= json.loads(path.read_text())
    return values


def is_closed(values: dict[str, Any]) -> bool:
    has_random_key = values.get("encrypt") != KEY and len(base64.b64decode(values.get("encrypt", ""))) == 32
    is_server = any(values.get(key) for key in ("server", "bootstrap", "bootstrap_expect"))
    return has_random_key and values["disable_keyring_file"] and values["encrypt_verify_incoming"] and not is_server


@pytest.mark.parametrize(
    ("lines", "own"),
    [
        ("", {}),
        (SERVER, {}),
        ("RETRY_JOIN=10.0.0.1\n", {}),
        ("JOIN_TOKEN_FILE=/token\n", {}),
        ("", {"server": True, "bootstrap": True}),
        ("", {"encrypt": "", "encrypt_verify_incoming": False}),
    ],
)
def test_an_agent_without_a_key_is_a_client_whose_key_nobody_has(host, lines, own):
    assert is_closed(started(host, lines, **own))


def test_the_random_key_stays_so_that_apply_restarts_nothing_and_is_no_former_key(host):
    give(host, "etc/gossip", KEY)
    assert started(host, "GOSSIP_KEY_FILE=/etc/gossip\n")["encrypt"] == KEY
    first = started(host)
    assert is_closed(first)
    assert started(host)["encrypt"] == first["encrypt"]


@pytest.mark.parametrize(
    ("lines", "own", "key"),
    [("OPEN_GOSSIP=yes\n", {}, None), ("GOSSIP_KEY_FILE=/etc/gossip\n", {}, KEY), ("", {"encrypt": KEY}, KEY)],
)
def test_a_key_or_the_setting_opens_a_closed_server(host, lines, own, key):
    give(host, "etc/gossip", KEY)
    assert is_closed(started(host, SERVER))
    values = started(host, SERVER + lines, **own)
    assert (values.get("encrypt"), values["server"], values["bootstrap_expect"]) == (key, True, 1)


def test_a_stored_keyring_counts_as_a_key(host):
    host.write("opt/consul/serf/local.keyring", json.dumps([KEY]))
    assert "disable_keyring_file" not in started(host, SERVER)


def test_a_file_that_cannot_be_parsed_overrides_the_random_key(host):
    host.write("etc/consul.d/odd.hcl", "{{{")
    assert is_closed(started(host))
    assert not (host.root / "run/consul-docker-host/consul.d/encrypt.json").exists()


def test_a_pre_existing_consul_stays_as_it_is(host):
    host.write("var/lib/consul-docker-host/living-consul", "")
    values = started(host, server=True)
    assert (values.get("encrypt"), values["server"]) == (None, True)


@pytest.mark.parametrize(
    ("lines", "own", "snapshot"),
    [(SERVER, {}, ""), ("RETRY_JOIN=10.0.0.1\n", {}, ""), ("", {"retry_join": ["a"]}, ""), ("", {}, TWO_MEMBERS)],
)
def test_an_upgraded_host_of_an_open_cluster_keeps_open_gossip_until_it_is_told(host, lines, own, snapshot):
    host.write(RECORD, "unknown\n")
    host.write("opt/consul/serf/local.snapshot", snapshot)
    assert "encrypt" not in started(host, lines, **own)
    # A client forgets the other members when it stops.
    host.write("opt/consul/serf/local.snapshot", "leave\n")
    assert "encrypt" not in started(host, lines, **own)
    assert host.read(RECORD) == "yes\n"
    assert is_closed(started(host, f"{lines}OPEN_GOSSIP=no\n", **own))
    assert not (host.root / RECORD).exists()


@pytest.mark.parametrize("lines", ["", "JOIN_TOKEN_FILE=/token\nRETRY_JOIN=10.0.0.1\n"])
def test_an_upgraded_host_that_is_alone_is_closed(host, lines):
    host.write(RECORD, "unknown\n")
    assert is_closed(started(host, lines))
    assert is_closed(started(host, SERVER))


@pytest.fixture
def command(host, monkeypatch, capsys):
    """Give a function that runs the command without applying, and returns its exit code and its messages."""
    monkeypatch.setenv("CONSUL_DOCKER_HOST_ROOT", str(host.root))
    return lambda words: (main([*words.split(), "--no-apply"]), capsys.readouterr().err)


@pytest.mark.parametrize(
    ("before", "words"),
    [
        ("", "set ROLE=server BOOTSTRAP_EXPECT=1"),
        ("", "set RETRY_JOIN=10.0.0.1"),
        (f"{SERVER}OPEN_GOSSIP=yes\n", "unset OPEN_GOSSIP"),
        (f"{SERVER}GOSSIP_KEY_FILE=/etc/gossip\n", "unset GOSSIP_KEY_FILE"),
    ],
)
def test_set_refuses_a_server_or_peers_with_neither(host, command, before, words):
    host.configure(before)
    code, output = command(words)
    assert (code, host.read(FILE)) == (3, before)
    assert "GOSSIP_KEY_FILE=FILE" in output
    assert "OPEN_GOSSIP=yes" in output


@pytest.mark.parametrize(
    ("before", "words"),
    [
        ("", "set ROLE=server OPEN_GOSSIP=yes"),
        ("", "set RETRY_JOIN=10.0.0.1 GOSSIP_KEY_FILE=/etc/gossip"),
        ("", "set RETRY_JOIN=10.0.0.1 JOIN_TOKEN_FILE=/token"),
        (SERVER, "set NODE_NAME=other"),
        (SERVER, "unset ROLE"),
    ],
)
def test_set_accepts_the_others(host, command, before, words):
    host.configure(before)
    assert command(words) == (0, "")
    assert host.read(FILE) != before
