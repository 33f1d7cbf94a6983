"""The arguments of `token` and `join`, and the hosts on which they refuse to run."""

import pytest

from host_program.cli import join, token
from host_program.cli.arguments import parse_arguments
from host_program.cli.commands import COMMANDS
from host_program.settings import membership
from host_program.system.output import Failure
from tests.host.cluster.member_kit import as_member, new_host, write

WORD = "CDH1-client-" + "A" * 40


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("1m", 60), ("90s", 90), ("1h30m", 5400), ("7d", 604800), ("7300d", 630720000), ("never", 0), ("0", 0)],
)
def test_durations(text, seconds):
    assert token.duration(text) == seconds


@pytest.mark.parametrize(
    "text", ["59s", "0m", "7301d", "24", "1w", "1.5h", "-1h", "h", "1h\n", "\u0661h", "9" * 99 + "d"]
)
def test_wrong_durations(text):
    with pytest.raises(Failure, match="is not a time from 1m to 7300d") as raised:
        token.duration(text)
    assert raised.value.code == 3


@pytest.mark.parametrize(
    ("line", "options"),
    [
        ("", {}),
        ("--ttl 1h --server", {"ttl": "1h", "server": True}),
        ("--revoke=0123abcd", {"revoke": "0123abcd"}),
        ("--list", {"list": True}),
    ],
)
def test_options(line, options):
    assert parse_arguments("token", COMMANDS["token"], line.split()) == options


@pytest.mark.parametrize(
    ("command", "line", "message"),
    [
        (token.main, "--ttl", "--ttl: expected one argument"),
        (token.main, "--revoke=", "--revoke: is empty"),
        (token.main, "server", 'token: does not take "server"'),
        (token.main, f"--server={WORD}", "--server: ignored explicit argument the value"),
        (token.main, WORD, "token: does not take that argument"),
        (token.main, "--list --server", "go with no other option"),
        (join.join, WORD, "every user can read a command's arguments"),
        (join.join, f"--token={WORD}", "join: does not take that argument"),
        (join.join, "a -", "join takes - or a file"),
    ],
)
def test_wrong_arguments(rendered, tmp_path, command, line, message):
    name = command.__module__.rpartition(".")[2]
    with pytest.raises(Failure, match=message) as raised:
        command(new_host(rendered, tmp_path), **parse_arguments(name, COMMANDS[name], line.split()))
    assert (raised.value.code, WORD in str(raised.value)) == (3, False)


@pytest.mark.parametrize(
    ("role", "name", "message"),
    [
        ("", "", "this host is in no cluster"),
        ("client", "", "this host is a client; run this on a server: 192.0.2.1 192.0.2.2"),
        ("server", membership.FORMING, "the cluster is not complete yet"),
        ("server", membership.RECORD, "member.json: is missing or damaged"),
    ],
)
def test_only_a_server_of_a_cluster_has_tokens(rendered, tmp_path, role, name, message):
    host = new_host(rendered, tmp_path)
    host = as_member(host, role) if role else host
    with pytest.raises(Failure, match=message):
        token.main(write(host, membership.path(name), "") if name else host)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("JOIN_TOKEN_FILE=/etc/none", "consul-docker-host:1: JOIN_TOKEN_FILE: /etc/none cannot be read: No such file"),
        ("JOIN_TOKEN_COMMAND=true", "consul-docker-host:1: the output of JOIN_TOKEN_COMMAND is empty"),
        (f"JOIN_TOKEN_COMMAND='echo denied {WORD} >&2; exit 4'", "JOIN_TOKEN_COMMAND: exited with 4: denied$"),
    ],
)
def test_a_source_of_the_settings_is_named_with_its_line(rendered, tmp_path, line, message):
    with pytest.raises(Failure, match=message):
        join.join(new_host(rendered, tmp_path, line))
