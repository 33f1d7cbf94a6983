"""A host whose key nobody has accepted gets nothing, and its fingerprint is shown as ssh shows it."""

import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import paramiko
import pytest
from paramiko.common import AUTH_SUCCESSFUL
from pyinfra.connectors import ssh
from pyinfra.connectors.base import DataMeta
from pyinfra.connectors.sshuserclient import client

from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.ssh.paramiko_login import SETTING, fingerprint, refuse_unknown_keys
from tests.support.needs import need


class Everybody(paramiko.ServerInterface):
    """A server that lets everybody in, and records what it was given."""

    def __init__(self) -> None:
        self.passwords: list[str] = []

    def check_auth_password(self, username: str, password: str) -> int:
        """Take any password."""
        self.passwords.append(f"{username}: {password}")
        return AUTH_SUCCESSFUL


@pytest.fixture
def key(tmp_path: Path) -> paramiko.PKey:
    need("openssh-client")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(tmp_path / "key")], check=True)
    return paramiko.Ed25519Key.from_private_key_file(str(tmp_path / "key"))


@pytest.fixture
def strict(monkeypatch: pytest.MonkeyPatch) -> str:
    """Give the policy for a host whose data names none."""
    monkeypatch.setitem(ssh.connector_data_meta, SETTING, DataMeta("", "accept-new"))
    monkeypatch.setattr(client.StrictPolicy, "missing_host_key", client.StrictPolicy.missing_host_key)
    refuse_unknown_keys()
    return str(ssh.SSHConnector.data_meta[SETTING].default)


@pytest.fixture
def impostor(key: paramiko.PKey) -> Iterator[tuple[int, Everybody]]:
    """Give the port of somebody who answers in the place of a host."""
    server = Everybody()
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve() -> None:
            link, _ = listener.accept()
            transport = paramiko.Transport(link)
            transport.add_server_key(key)
            transport.start_server(event=threading.Event(), server=server)
            transport.join(10)

        threading.Thread(target=serve, daemon=True).start()
        yield listener.getsockname()[1], server


def test_the_fingerprint_is_the_one_that_ssh_shows(key: paramiko.PKey, tmp_path: Path) -> None:
    shown = subprocess.run(["ssh-keygen", "-lf", str(tmp_path / "key.pub")], check=True, capture_output=True, text=True)
    assert fingerprint(key).split()[1] == shown.stdout.split()[1]


def test_an_impostor_gets_no_password_and_its_fingerprint_is_shown(
    strict: str, key: paramiko.PKey, impostor: tuple[int, Everybody], tmp_path: Path
) -> None:
    port, server = impostor
    (tmp_path / "known_hosts").touch()
    data: dict[str, Any] = {
        "_pyinfra_ssh_known_hosts_file": str(tmp_path / "known_hosts"),
        "_pyinfra_ssh_strict_host_key_checking": strict,
        "_pyinfra_ssh_config_file": "/dev/null",
    }
    options = {"port": port, "username": "root", "password": "x", "look_for_keys": False, "allow_agent": False}
    with pytest.raises(paramiko.SSHException, match=r"unknown host key of .*SHA256:") as error:
        client.SSHClient().connect("127.0.0.1", **data, **options)
    assert fingerprint(key) in str(error.value)
    assert server.passwords == []
    assert (tmp_path / "known_hosts").read_text() == ""
    remedy = Outcome(host="h", state=State.UNREACHABLE, reason=f"SSH error ({error.value})").remedy
    assert "ssh-keygen -lf" in remedy
    assert "accept-new" in remedy
