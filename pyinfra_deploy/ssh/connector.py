"""pyinfra's connector for the deploy: all commands and uploads of a host go through the shell of one ssh connection."""

import io
from collections.abc import Iterator
from dataclasses import replace
from typing import IO, Any

from pyinfra.api.command import QuoteString, StringCommand
from pyinfra.api.util import get_file_io
from pyinfra.connectors.base import BaseConnector
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.util import CommandOutput, OutputLine

from pyinfra_deploy.remote import script
from pyinfra_deploy.ssh import openssh, paramiko_login, sudo
from pyinfra_deploy.ssh.shell import ConnectionLostError, Reply, Shell, last_lines, new_mark

# The exit code of a command that sudo, or whatever stands in for it, has not run to its end.
NOT_RUN = -1


class Connector(BaseConnector):
    """Takes the place of pyinfra's own connector for ssh, and understands the same keys of an inventory."""

    handles_execution = True

    shell: Shell | None = None
    is_lost = False
    # Why the last command has failed, or the connection was lost; pyinfra only logs that for a fact or an upload.
    complaint = ""
    # Whether sudo takes a forwarded agent in place of a password.
    sudo_uses_agent = False

    @staticmethod
    def make_names_data(name: str) -> Iterator[tuple[str, dict[str, Any], list[str]]]:
        """Yield the host of a name."""
        yield from SSHConnector.make_names_data(name)

    def connect(self) -> None:
        """Log in; raise ConnectError if that fails."""
        data = self.host.data.dict()
        if paramiko_login.is_needed(data):
            self.shell = paramiko_login.log_in(self.state, self.host)
        else:
            self.shell = openssh.log_in(self.host.name, data)

    def run_shell_command(
        self, command: StringCommand, print_output: bool = False, print_input: bool = False, **arguments: Any
    ) -> tuple[bool, CommandOutput]:
        """Run a command; return whether it has succeeded, and its own output."""
        del print_output, print_input
        source = input_of(arguments.pop("_stdin", None))
        good_codes = arguments.pop("_success_exit_codes", None) or (0,)
        reply = self.execute(command, source, **arguments)
        lines = [*lines_of("stdout", reply.stdout), *lines_of("stderr", reply.stderr)]
        return reply.code in good_codes, CommandOutput(lines)

    def put_file(
        self,
        filename_or_io: Any,
        remote_filename: str,
        remote_temp_filename: str | None = None,
        print_output: bool = False,
        print_input: bool = False,
        **arguments: Any,
    ) -> bool:
        """Upload a file as the input of a command, which needs neither sftp nor a temporary file."""
        del remote_temp_filename, print_output, print_input
        with get_file_io(filename_or_io) as source:
            return self.execute(StringCommand("cat", ">", QuoteString(remote_filename)), source, **arguments).code == 0

    def get_file(
        self,
        remote_filename: str,
        filename_or_io: Any,
        remote_temp_filename: str | None = None,
        print_output: bool = False,
        print_input: bool = False,
        **arguments: Any,
    ) -> bool:
        """Download a file as the output of a command."""
        del remote_temp_filename, print_output, print_input
        reply = self.execute(StringCommand("cat", "<", QuoteString(remote_filename)), None, **arguments)
        if reply.code == 0:
            with get_file_io(filename_or_io, "wb") as target:
                target.write(reply.stdout)
        return reply.code == 0

    def execute(self, command: StringCommand, source: IO[bytes] | None, **arguments: Any) -> Reply:
        """Run a command as the user that the arguments name, and give sudo what it asks for."""
        reply = self.attempt(command, source, **arguments)
        if not needs_password(reply):
            return reply
        if self.send("printenv SSH_AUTH_SOCK").code == 0:
            self.sudo_uses_agent = True
            reply = self.attempt(command, source, **arguments)
            if reply.code != NOT_RUN:
                return reply
            self.sudo_uses_agent = False
        sudo.ask_once("")
        return self.attempt(command, source, **arguments)

    def attempt(self, command: StringCommand, source: IO[bytes] | None, **arguments: Any) -> Reply:
        """Run a command between marks, which separate its output from that of sudo and of start-up files."""
        seconds = arguments.pop("_timeout", None)
        for unused in ("_get_pty", "_stdin", "_success_exit_codes"):
            arguments.pop(unused, None)
        mark = new_mark()
        text = sudo.command_for_host(self.state, self.host, marked(command, mark), **arguments).get_raw_value()
        if self.sudo_uses_agent:
            text = sudo.with_authentication(text)
        reply = own_part(self.send(text, source, seconds), mark)
        if reply.code:
            self.complaint = last_lines(reply.stderr) or f"exit code {reply.code}"
        return reply

    def printed_so_far(self) -> list[str]:
        """Return the lines that the running command has printed."""
        return bytes(self.shell.output.unread).decode(errors="replace").splitlines() if self.shell else []

    def send(self, text: str, source: IO[bytes] | None = None, seconds: float | None = None) -> Reply:
        """Run a text in the host's shell. A timeout or Ctrl-C has closed that shell, so the next command logs in."""
        if self.is_lost:
            raise ConnectionLostError(self.complaint)
        self.complaint = ""
        if self.shell is None or not self.shell.is_open:
            self.connect()
        assert self.shell is not None  # noqa: S101 - for mypy
        try:
            return self.shell.run(text, source, seconds or None)
        except ConnectionLostError as error:
            self.is_lost = True
            self.complaint = str(error).rpartition("\n")[2]
            raise


def marked(command: StringCommand, mark: str) -> StringCommand:
    """Return the command with the lines that print the mark around its output."""
    lines = ("{", f"mark={mark}", "job() {", command, "}", script.text_of("marked.sh"), "}")
    return StringCommand(*lines, _separator="\n")


def own_part(reply: Reply, mark: str) -> Reply:
    """Return what a command has printed between its marks; without them it has failed, and all output is the reason."""
    separator = f"\n{mark}\n".encode()
    match reply.stdout.split(separator), reply.stderr.split(separator):
        case [_, stdout, _], [_, stderr, _]:
            return replace(reply, stdout=stdout, stderr=stderr)
    reason = last_lines(reply.stderr) or last_lines(reply.stdout) or "the command has not run to its end"
    return Reply(code=NOT_RUN, stdout=b"", stderr=reason.encode())


def needs_password(reply: Reply) -> bool:
    """Return whether sudo has refused a command for want of a password."""
    return reply.code == NOT_RUN and any(line in sudo.ASKING for line in reply.stderr.decode().splitlines())


def input_of(stdin: Any) -> IO[bytes] | None:
    """Return pyinfra's ``_stdin``, which is a text, lines or a file, with a line break at the end of each part."""
    if not stdin:
        return None
    parts = [stdin] if isinstance(stdin, str) else list(stdin)
    text = "".join(part if part.endswith("\n") else f"{part}\n" for part in parts)
    return io.BytesIO(text.encode(errors="surrogateescape"))


def lines_of(name: str, output: bytes) -> list[OutputLine]:
    """Return an output as pyinfra's lines; bytes that are not UTF-8 survive if a file is written back."""
    text = output.decode(errors="surrogateescape")
    return [OutputLine(name, line) for line in text.removesuffix("\n").split("\n")] if text else []
