"""sudo's password: typed once, and in no command line."""

import getpass
import subprocess
from types import SimpleNamespace
from typing import Any

import pytest
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError

from pyinfra_deploy.remote import script
from pyinfra_deploy.ssh import sudo
from pyinfra_deploy.ssh.connector import NOT_RUN, needs_password
from pyinfra_deploy.ssh.shell import Reply


class Connected:
    """A host that runs commands here, and remembers them."""

    def __init__(self, folder: str) -> None:
        self.connector_data: dict[str, Any] = {}
        self.folder = folder
        self.commands: list[str] = []

    def get_temp_dir_config(self) -> str:
        """Return the folder for temporary files."""
        return self.folder

    def run_shell_command(self, command: StringCommand, _stdin: str = "") -> tuple[bool, Any]:
        """Run a command as ssh does, with a line end behind the input."""
        self.commands.append(command.get_raw_value())
        done = subprocess.run(
            ["sh", "-c", self.commands[-1]], input=f"{_stdin}\n", capture_output=True, text=True, check=False
        )
        return done.returncode == 0, SimpleNamespace(stdout_lines=done.stdout.splitlines(), stderr=done.stderr)


def test_the_password_is_in_a_file_of_the_user_and_in_no_command(tmp_path: Any) -> None:
    host: Any = Connected(str(tmp_path))
    state: Any = None
    password = "a 'b\" $c\\"  # noqa: S105 - no secret
    for _ in range(2):
        command = sudo.command_for_host(
            state,
            host,
            StringCommand("id"),
            _sudo=True,
            _sudo_password=password,
        ).get_raw_value()
        assert "-A" in command.split()
        assert password not in command
    assert len(host.commands) == 1
    assert password not in host.commands[0]
    (program,) = tmp_path.iterdir()
    assert program.stat().st_mode & 0o777 == 0o700
    assert subprocess.run([program], capture_output=True, text=True, check=True).stdout == f"{password}\n"


def test_the_operator_is_asked_once_for_all_hosts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sudo, "_typed", [])
    answers = iter(["secret"])
    monkeypatch.setattr(getpass, "getpass", lambda _: next(answers))
    assert [sudo.ask_once(""), sudo.ask_once("")] == ["secret", "secret"]


@pytest.mark.parametrize(
    "line",
    [
        "sudo: a password is required",
        "sudo-rs: interactive authentication is required",
        "sudo: interactive authentication is required",
    ],
    ids=["sudo", "sudo-rs 0.2.10", "sudo-rs 0.2.11"],
)
def test_the_password_is_asked_for_when_sudo_needs_it(line):
    assert needs_password(Reply(code=NOT_RUN, stdout=b"", stderr=f"unable to resolve host\n{line}".encode()))
    assert not needs_password(Reply(code=1, stdout=b"", stderr=line.encode())), "the command itself has printed that"


def test_without_a_terminal_it_is_said(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(_: str) -> str:
        raise EOFError

    monkeypatch.setattr(sudo, "_typed", [])
    monkeypatch.setattr(getpass, "getpass", fail)
    with pytest.raises(PyinfraError, match="sudo asks for a password, and there is no terminal"):
        sudo.ask_once("")


def test_the_program_that_prints_it_is_as_it_is_sent() -> None:
    assert "umask 077" in script.text_of("askpass.sh")
