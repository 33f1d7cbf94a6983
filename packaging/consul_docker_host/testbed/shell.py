"""Run commands in a container over a socket: through a shell that stays open, or with a stream as their input.

The shell stays open because `docker exec` costs more than most commands. Each command gets pipes of its own, so a
program that it leaves in the background cannot write into a later answer.
"""

import atexit
import contextlib
import os
import select
import shlex
import socket
import threading
import uuid
from collections.abc import Iterable, Sequence
from typing import Any

from docker.models.containers import Container

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import Result
from consul_docker_host.testbed import script
from consul_docker_host.testbed.images import streams

# As long as Docker waits for the streams of a program that has ended.
STREAMS_SECONDS = 2.0
KILLED = 137
HEAD_BYTES = 8
OPENING = script("open-shell.sh")
FEED = script("feed.sh")
_idle: dict[str, list[Shell]] = {}
_lock = threading.Lock()


class Connection:
    """The socket with the input and the outputs of a program in a container."""

    def __init__(self, container: Container, argv: Sequence[str]) -> None:
        api: Any = container.client.api
        self._stream = api.exec_start(api.exec_create(container.id, list(argv), stdin=True)["Id"], socket=True)
        self.socket = getattr(self._stream, "_sock", self._stream)
        self.is_open = True

    def close(self) -> None:
        """Close the socket, which ends a program that waits for input."""
        self.is_open = False
        # The SDK keeps the answer, and with it the socket, alive through the stream.
        for each in (getattr(self._stream, "_response", self._stream), self._stream, self.socket):
            with contextlib.suppress(OSError):
                each.close()


class Shell(Connection):
    """One `sh` in a container, which runs one command at a time."""

    def __init__(self, container: Container) -> None:
        super().__init__(container, ["sh"])
        self.socket.sendall(OPENING.encode())

    def has_ended(self) -> bool:
        """Return whether an idle shell has gone, as at a reboot; otherwise it sends nothing."""
        waiting = select.poll()
        waiting.register(self.socket, select.POLLIN)
        return bool(waiting.poll(0))

    def run(self, argv: Sequence[str], seconds: float) -> tuple[int, bytes, bytes]:
        """Return the exit code and both streams of a command; TimeoutError after ``seconds`` of silence."""
        mark = uuid.uuid4().hex.encode()
        outputs = {1: bytearray(), 2: bytearray()}
        self.socket.settimeout(seconds)
        self.socket.sendall(os.fsencode(shlex.join(["run", mark.decode(), *argv]) + "\n"))
        has_code = False
        try:
            while not all(stream.endswith(mark + b"end") for stream in outputs.values()):
                head = self._read(HEAD_BYTES)
                content = self._read(int.from_bytes(head[4:], "big"))
                outputs[head[0]] += content
                if not has_code and mark in outputs[1][-len(content) - len(mark) :]:
                    has_code = True
                    self.socket.settimeout(STREAMS_SECONDS)
        except (EOFError, OSError) as error:
            self.close()
            if isinstance(error, TimeoutError) and not has_code:
                raise
        out, _, rest = bytes(outputs[1]).partition(mark)
        return int(rest[:3] or KILLED), out, bytes(outputs[2]).partition(mark)[0]

    def _read(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            if not (part := self.socket.recv(count - len(data))):
                raise EOFError
            data += part
        return data


def run_in(container: Container, argv: Sequence[str], *, seconds: float) -> tuple[int, bytes, bytes]:
    """Run a program as root, and return its exit code and its two streams; it must end itself within ``seconds``."""
    shell = _idle_shell(container) or Shell(container)
    try:
        result = shell.run(argv, seconds)
    except TimeoutError:
        raise BuildError(f"{container.name}: no answer within {seconds:g} s to {shlex.join(argv)}") from None
    except BaseException:
        shell.close()
        raise
    if shell.is_open:
        with _lock:
            _idle.setdefault(str(container.id), []).append(shell)
    return result


def _idle_shell(container: Container) -> Shell | None:
    with _lock:
        shells = _idle.get(str(container.id), [])
        while shells:
            shell = shells.pop()
            if not shell.has_ended():
                return shell
            shell.close()
    return None


@atexit.register
def close_shells(container: Container | None = None) -> None:
    """End the idle shells of a container, or of all."""
    with _lock:
        for key in [str(container.id)] if container else list(_idle):
            for shell in _idle.pop(key, []):
                shell.close()


def feed(
    containers: Sequence[Container], argv: Sequence[str], chunks: Iterable[bytes], *, seconds: float
) -> list[Result]:
    """Run a program in each container with the same input; TimeoutError after ``seconds`` of silence.

    All output of a program is in the ``stdout`` of its result.
    """
    with contextlib.ExitStack() as stack:
        words = ["sh", "-c", FEED, "feed", *argv]
        sockets = [stack.enter_context(contextlib.closing(Connection(each, words))).socket for each in containers]
        for each in sockets:
            each.settimeout(seconds)
        for chunk in filter(None, chunks):
            for each in sockets:
                each.sendall(b"%d\n%b" % (len(chunk), chunk))
        for each in sockets:
            each.sendall(b"0\n")
        return [_read_result(each, argv) for each in sockets]


def _read_result(connection: socket.socket, argv: Sequence[str]) -> Result:
    out, error = streams(b"".join(iter(lambda: connection.recv(65536), b"")))
    text, _, code = out.decode(errors="replace").rpartition("\n")
    returncode = int(code) if code.isdecimal() else KILLED
    return Result(argv=tuple(argv), returncode=returncode, stdout=text, stderr=error.decode(errors="replace"))
