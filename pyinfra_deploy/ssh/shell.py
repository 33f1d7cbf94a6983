"""Run a host's commands, one after the other, in one ``sh`` at the far end of an ssh connection.

The login shell only starts that ``sh``, so its syntax does not matter, and its start-up files run once. A command costs
one round trip, and needs neither a new process on the workstation nor a second session on the host.
"""

import contextlib
import os
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from typing import IO, Protocol

import gevent

from pyinfra_deploy.remote import script

# The command for the login shell.
PROGRAM = "sh"
MARK = "cdh-mark-"
CHUNK = 65536
# sshd's own limit for a login: LoginGraceTime in sshd_config(5).
LOGIN_SECONDS = 120.0
# How long the reason for a closed connection may follow its end.
REASON_SECONDS = 1.0
TAIL = 6


class Channel(Protocol):
    """The standard input and the two outputs of PROGRAM on a host."""

    def send(self, data: bytes) -> None:
        """Write all of the data."""

    def read_output(self, size: int) -> bytes:
        """Return up to ``size`` bytes of the standard output; none at its end."""

    def read_errors(self, size: int) -> bytes:
        """Return up to ``size`` bytes of the standard error; none at its end."""

    def close(self) -> None:
        """End the connection."""


class ConnectionLostError(OSError):
    """The connection has ended; the text has the last lines that it printed, with ssh's reason."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Reply:
    """The exit code and the outputs of a command."""

    code: int
    stdout: bytes
    stderr: bytes


class Stream:
    """An output that is read from one separator to the next."""

    def __init__(self, read: Callable[[int], bytes]) -> None:
        self.read = read
        self.unread = bytearray()

    def until(self, separator: bytes) -> bytes | None:
        """Return what precedes the next separator; None if the output ends first."""
        searched = 0
        while (position := self.unread.find(separator, searched)) < 0:
            searched = max(0, len(self.unread) - len(separator))
            chunk = self.read(CHUNK)
            if not chunk:
                return None
            self.unread += chunk
        part = bytes(self.unread[:position])
        del self.unread[: position + len(separator)]
        return part


class Shell:
    """The shell of one connection. A command that does not end in order closes it, because it would still be busy."""

    def __init__(self, channel: Channel) -> None:
        self.channel = channel
        self.output = Stream(channel.read_output)
        self.errors = Stream(channel.read_errors)
        self.is_open = True
        self.has_root = False  # its commands are known to run as root

    def start(self, seconds: float) -> None:
        """Wait until the shell answers, and discard all that the login has printed."""
        self._send(script.text_of("shell.sh").encode())
        self.run("true", seconds=seconds)

    def run(self, command: str, source: IO[bytes] | None = None, seconds: float | None = None) -> Reply:
        """Run a command with ``source`` as its input; raise ConnectionLostError or TimeoutError without its reply."""
        try:
            with gevent.Timeout(seconds, TimeoutError):
                return self._exchange(command, source)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """End the connection."""
        if self.is_open:
            self.is_open = False
            self.channel.close()

    def last_words(self) -> str:
        """Return the last lines that belong to no reply."""
        return last_lines(bytes(self.errors.unread) if self.errors.unread.strip() else bytes(self.output.unread))

    def _exchange(self, command: str, source: IO[bytes] | None) -> Reply:
        mark = new_mark()
        errors = gevent.spawn(self.errors.until, f"\n{mark}\n".encode())
        output = gevent.Greenlet(self.output.until, f"\n{mark} ".encode())
        try:
            size = "" if source is None else source.seek(0, os.SEEK_END)
            self._send(f"job() {{\n{command}\n}}\nrun {mark} {size}\n".encode())
            is_ready = source is not None and self.output.until(f"{mark} ready\n".encode()) is not None
            output.start()
            if source is not None and is_ready:
                self._send_file(source)
            code = None if output.get() is None else self.output.until(b"\n")
            errors.join(REASON_SECONDS if code is None else None)
            if code is None or errors.value is None:
                raise ConnectionLostError(self.last_words())
            return Reply(code=int(code), stdout=output.value, stderr=errors.value)
        finally:
            gevent.killall([output, errors])

    def _send_file(self, source: IO[bytes]) -> None:
        source.seek(0)
        while chunk := source.read(CHUNK):
            self._send(chunk)

    def _send(self, data: bytes) -> None:
        # The outputs of a closed connection end too, and they have the reason.
        with contextlib.suppress(OSError, EOFError):
            self.channel.send(data)


def new_mark() -> str:
    """Return a word that no output contains by chance."""
    return MARK + secrets.token_hex(16)


def last_lines(output: bytes) -> str:
    """Return the end of an output for a message, without empty lines and marks."""
    lines = output.decode(errors="replace").splitlines()
    return "\n".join([line for line in lines if line.strip() and MARK not in line][-TAIL:])
