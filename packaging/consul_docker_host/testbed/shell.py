"""Run commands in a container through a shell that stays open, because `docker exec` costs more than most commands.

Each command gets pipes of its own, so a program that it leaves in the background cannot write into a later answer.
"""

import atexit
import contextlib
import os
import select
import shlex
import threading
import uuid
from collections.abc import Sequence
from typing import Any

from docker.models.containers import Container

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed.sources import script

# As long as Docker waits for the streams of a program that has ended.
STREAMS_SECONDS = 2.0
KILLED = 137
HEAD_BYTES = 8
OPENING = script("open-shell.sh")
_idle: dict[str, list[Shell]] = {}
_lock = threading.Lock()


class Shell:
    """One `sh` in a container, which runs one command at a time."""

    def __init__(self, container: Container) -> None:
        api: Any = container.client.api
        self._stream = api.exec_start(api.exec_create(container.id, ["sh"], stdin=True)["Id"], socket=True)
        self._socket = getattr(self._stream, "_sock", self._stream)
        self._socket.sendall(OPENING.encode())
        self.is_open = True

    def has_ended(self) -> bool:
        """Return whether an idle shell has gone, as at a reboot; otherwise it sends nothing."""
        waiting = select.poll()
        waiting.register(self._socket, select.POLLIN)
        return bool(waiting.poll(0))

    def close(self) -> None:
        """End the shell."""
        self.is_open = False
        # The SDK keeps the answer, and with it the socket, alive through the stream.
        for each in (getattr(self._stream, "_response", self._stream), self._stream, self._socket):
            with contextlib.suppress(OSError):
                each.close()

    def run(self, argv: Sequence[str], seconds: float) -> tuple[int, bytes, bytes]:
        """Return the exit code and both streams of a command; TimeoutError after ``seconds`` of silence."""
        mark = uuid.uuid4().hex.encode()
        streams = {1: bytearray(), 2: bytearray()}
        self._socket.settimeout(seconds)
        self._socket.sendall(os.fsencode(shlex.join(["run", mark.decode(), *argv]) + "\n"))
        has_code = False
        try:
            while not all(stream.endswith(mark + b"end") for stream in streams.values()):
                head = self._read(HEAD_BYTES)
                content = self._read(int.from_bytes(head[4:], "big"))
                streams[head[0]] += content
                if not has_code and mark in streams[1][-len(content) - len(mark) :]:
                    has_code = True
                    self._socket.settimeout(STREAMS_SECONDS)
        except (EOFError, OSError) as error:
            self.close()
            if isinstance(error, TimeoutError) and not has_code:
                raise
        out, _, rest = bytes(streams[1]).partition(mark)
        return int(rest[:3] or KILLED), out, bytes(streams[2]).partition(mark)[0]

    def _read(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            if not (part := self._socket.recv(count - len(data))):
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
