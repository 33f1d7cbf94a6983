"""How hosts are reached: OpenSSH reads the operator's files and the inventory's keys; paramiko gets the result."""

from pathlib import Path
from typing import Any

import pytest
from pyinfra.connectors.sshuserclient.client import SSHClient

from pyinfra_deploy.ssh import paramiko_login
from pyinfra_deploy.ssh.paramiko_login import is_needed, resolve, why_unreachable
from pyinfra_deploy.ssh.ssh_config import decision_of, file_mistakes

pytestmark = pytest.mark.needs("openssh-client")

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMQMmqvgkrEcbZbcWxlkpYcAZaJxzmLWDNvq6hLNHOZk"


def reached(tmp_path: Path, text: str, name: str = "web", **data: Any) -> tuple[str, dict[str, Any], tuple[str, ...]]:
    """Return the host name, the options and the files with known hosts that pyinfra gets for a host."""
    (tmp_path / "made").mkdir()
    (tmp_path / "config").write_text(text)
    hosts = {name: {"ssh_config_file": str(tmp_path / "config"), **data}}
    resolve(hosts, tmp_path / "made")
    client = SSHClient()
    looked_up = str(data.get("ssh_hostname", name))
    hostname, options, _, _, files, *_ = client.parse_config(
        looked_up, {}, ssh_config_file=hosts[name]["ssh_config_file"], strict_host_key_checking="yes"
    )
    return hostname, options, files


@pytest.mark.parametrize(
    "text",
    [
        "Host web\n  HostName 192.0.2.7\n  Port 2222\n  User deploy\n",
        "Include {0}/one {0}/two\n",
        'Include "{0}/two"\n',
        "Match exec true host web\n  HostName 192.0.2.7\n  Port 2222\n  User deploy\n",
        "Host other\n  Include {0}/one\nHost w*\n  Include {0}/two\n",
        "Include {0}/one\nPort 2222\nHost web\n  HostName 192.0.2.7\n  User deploy\n",
    ],
)
def test_every_form_of_the_operators_file_leads_to_the_same_host(tmp_path: Path, text: str) -> None:
    (tmp_path / "one").write_text("Host nobody\n  Port 9\n")
    (tmp_path / "two").write_text("Host web\n  HostName 192.0.2.7\n  Port 2222\n  User deploy\n")
    hostname, options, _ = reached(tmp_path, text.format(tmp_path))
    assert (hostname, options["port"], options["username"]) == ("192.0.2.7", 2222, "deploy")


def test_a_host_behind_another_is_reached_by_openssh_itself(tmp_path: Path) -> None:
    _, options, _ = reached(tmp_path, "Host web\n  ProxyJump deploy@gate:2222\n")
    command = options["sock"].cmd
    options["sock"].close()
    options["sock"].process.communicate()
    assert command[:3] == ["ssh", "-o", "BatchMode=yes"]
    assert command[-3:] == ["-W", "[web]:22", "ssh://deploy@gate:2222"]


def test_why_the_way_fails_is_said(tmp_path: Path) -> None:
    (tmp_path / "config").write_text("Host web\n  ProxyCommand sh -c 'echo no way to %h:%p >&2; exit 1'\n")
    assert why_unreachable("web", {"ssh_config_file": str(tmp_path / "config")}) == "no way to web:22"
    assert why_unreachable("other", {"ssh_config_file": str(tmp_path / "config")}) == ""


def test_known_hosts_may_have_a_space_in_their_path_and_an_alias(tmp_path: Path) -> None:
    known = tmp_path / "known hosts"
    known.write_text(f"gold {KEY}\n")
    _, _, files = reached(tmp_path, f'Host web\n  UserKnownHostsFile "{known}"\n  HostKeyAlias gold\n  Port 2222\n')
    assert Path(files[0]).resolve() == known
    assert Path(files[-1]).read_text() == f"[web]:2222 {KEY}\n"


def test_a_file_that_is_missing_is_a_mistake_of_the_inventory(tmp_path: Path) -> None:
    data = {"ssh_known_hosts_file": str(tmp_path / "known_hsots"), "ssh_key": "/nowhere"}
    assert list(file_mistakes("web", data)) == [
        "web: ssh_key: /nowhere: no such file",
        f"web: ssh_known_hosts_file: {tmp_path}/known_hsots: no such file",
    ]
    accepting = {**data, "ssh_key": "", "ssh_strict_host_key_checking": "accept-new"}
    assert list(file_mistakes("web", accepting)) == []
    accepting["ssh_known_hosts_file"] = "/nowhere/known"
    assert list(file_mistakes("web", accepting)) == ["web: ssh_known_hosts_file: /nowhere/known: no such directory"]


@pytest.mark.parametrize(
    ("data", "option", "value"),
    [
        ({}, "forwardagent", "yes"),
        ({"ssh_forward_agent": False}, "forwardagent", "no"),
        ({"ssh_hostname": "192.0.2.7"}, "hostname", "192.0.2.7"),
        ({"ssh_user": "deploy"}, "user", "deploy"),
        ({"ssh_port": 2222}, "port", "2222"),
        ({"ssh_key": "/my keys/a"}, "identityfile", "/my keys/a"),
        ({"ssh_key": "/a"}, "identitiesonly", "yes"),
        ({"ssh_look_for_keys": False}, "identityfile", "none"),
        ({"ssh_allow_agent": False}, "identityagent", "none"),
        ({"ssh_password": "x"}, "passwordauthentication", "yes"),
        ({"ssh_known_hosts_file": "/100%/known hosts"}, "userknownhostsfile", "/100%/known hosts"),
        ({"ssh_strict_host_key_checking": "accept-new"}, "stricthostkeychecking", "accept-new"),
    ],
)
def test_a_key_of_the_inventory_overrides_ssh_config(tmp_path, data, option, value):
    (tmp_path / "config").write_text("User ops\nPort 1\nForwardAgent yes\nPasswordAuthentication no\n")
    assert decision_of("@ssh/web", {"ssh_config_file": str(tmp_path / "config"), **data})[option] == [value]


@pytest.mark.parametrize(
    ("text", "mode", "is_expected"),
    [
        ("PRIVATE KEY\n", 0o600, False),
        (KEY, 0o644, False),
        ("PRIVATE KEY\n", 0o644, True),
        ("PRIVATE KEY\r\n", 0o600, True),
        ("PRIVATE KEY", 0o600, True),
    ],
)
def test_paramiko_serves_only_for_a_key_that_openssh_refuses(tmp_path, text, mode, is_expected):
    (tmp_path / "key").write_text(text)
    (tmp_path / "key").chmod(mode)
    assert is_needed({"ssh_key": str(tmp_path / "key")}) is is_expected


def test_paramiko_serves_without_openssh(monkeypatch):
    assert not is_needed({})
    monkeypatch.setattr(paramiko_login, "find_program", lambda _: None)
    assert is_needed({})
