"""Settings and --host name a join token, contain none, and do not contradict it."""

import json
import re

import pytest
import yaml

from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.host_keys import host_values, refuse_join_conflicts, settings_text
from consul_docker_host.settings.load import load_settings
from consul_docker_host.snippets.user_data import joined
from host_program.settings.parser import parse_line
from tests.unit.kit import DEFAULTS

ADDRESS = "169.254.1.1"
TOKEN = "CDH1-client-hidden"  # noqa: S105
BY_COMMAND = '[consul]\njoin_token_command = "fetch"\n'


def load(tmp_path, text):
    (tmp_path / "own.toml").write_text(text)
    return load_settings(DEFAULTS, tmp_path / "own.toml")


@pytest.mark.parametrize(
    ("table", "key", "value"),
    [
        ("consul", "join_token_file", TOKEN),
        ("consul", "join_token_command", f"echo {TOKEN}"),
        ("consul", "retry_join", [TOKEN]),
        ("backup", "keep", TOKEN),
    ],
)
def test_a_token_in_a_setting_is_refused_and_not_shown(tmp_path, table, key, value):
    with pytest.raises(BuildError, match=f"own.toml:2: {table}.{key}: contains a join token") as raised:
        load(tmp_path, f"[{table}]\n{key} = {json.dumps(value)}\n")
    assert "hidden" not in str(raised.value)


@pytest.mark.parametrize("pair", [TOKEN, f"{TOKEN}=", f"JOIN_TOKEN={TOKEN}", f"JOIN_TOKEN_COMMAND=echo {TOKEN}"])
def test_a_token_in_a_host_value_is_refused_and_not_shown(pair):
    with pytest.raises(BuildError, match="contains a join token") as raised:
        host_values([pair], ADDRESS)
    assert "hidden" not in str(raised.value)


@pytest.mark.parametrize(
    "line", ['role = "server"\nbootstrap_expect = 1', 'acl = "deny"', 'gossip_key_file = "/etc/key"']
)
def test_a_setting_that_the_cluster_decides_is_refused(tmp_path, line):
    with pytest.raises(BuildError, match=f"own.toml:3: consul.{line.split()[0]}: cannot be combined with join_token_c"):
        load(tmp_path, f"{BY_COMMAND}{line}\n")


@pytest.mark.parametrize(
    ("own", "found", "message"),
    [
        (BY_COMMAND, {"ROLE": "server"}, "remove it, or add --host JOIN_TOKEN_COMMAND="),
        ("", {"JOIN_TOKEN_FILE": "/a", "ACL": "off"}, "--host ACL: cannot be combined with JOIN_TOKEN_FILE"),
        (BY_COMMAND, {"JOIN_TOKEN_FILE": "/a"}, "consul.join_token_command: cannot be combined with JOIN_TOKEN_FILE"),
        ('[consul]\nacl = "deny"\n', {"JOIN_TOKEN_FILE": "/a"}, "consul.acl: cannot be combined with JOIN_TOKEN_FILE"),
    ],
)
def test_a_host_value_that_contradicts_a_token_is_refused(tmp_path, own, found, message):
    with pytest.raises(BuildError, match=re.escape(message)):
        refuse_join_conflicts(found, load(tmp_path, own))


@pytest.mark.parametrize(
    "found", [{"RETRY_JOIN": "a.example", "ROLE": "client"}, {"JOIN_TOKEN_COMMAND": "", "ROLE": "server"}]
)
def test_other_host_values_go_with_a_token(tmp_path, found):
    assert refuse_join_conflicts(found, load(tmp_path, BY_COMMAND)) is None


@pytest.mark.parametrize(
    "command",
    [
        "aws ssm get-parameter --name /a --query 'Parameter.Value' --output text",
        '"/opt/my tools/get" "a # b"',
        """VAULT_TOKEN=$(cat "$HOME/t") vault read -format=json a | jq -r '.data["token"]'""",
        r'printf "%s\n" `cat /a` \"',
    ],
)
def test_a_host_reads_the_command_that_was_given(command):
    lines = settings_text(host_values([f"JOIN_TOKEN_COMMAND={command}"], ADDRESS))
    (file,) = yaml.safe_load(joined("runcmd: []", {}, lines))["write_files"]
    assert parse_line(file["content"])[:4] == ("JOIN_TOKEN_COMMAND", command, "", "")


def test_a_command_that_a_host_would_misread_is_refused():
    with pytest.raises(BuildError, match="put the command into a script"):
        host_values(["JOIN_TOKEN_COMMAND=get $A 'b' # c"], ADDRESS)
