"""Send a request to a local HTTP server, by TCP, a Unix socket or TLS, and read the answer completely or in parts.

The protocol is HTTP/1.0, so a few lines can read the answer: it ends with its given length, or else with the
connection. http.client imports TLS and mail parsers, which takes longer than the complete check. Proxies in the
environment are ignored.
"""

from __future__ import annotations

import errno
import os
import re
import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, NamedTuple, Union

from host_program.system import sockets
from host_program.system.process import timeout_factor

if TYPE_CHECKING:
    import socket
    import ssl

ANSWER_LIMIT = 16 * 1024 * 1024
OK, BAD_REQUEST, NOT_FOUND, SERVER_ERROR = 200, 400, 404, 500
END_OF_HEAD = b"\r\n\r\n"
# Go's answer to a request without TLS at a port that expects it.
NEEDS_TLS = b"Client sent an HTTP request to an HTTPS server"
# The number of a process, and those of its user and group: SO_PEERCRED in unix(7).
CREDENTIALS = struct.Struct("iII")
LENGTH = re.compile(rb"^Content-Length:\s*(\d+)\s*$", re.IGNORECASE | re.MULTILINE)


class Secure(NamedTuple):
    """An endpoint with TLS, the CA of the server's certificate, and a client certificate.

    The address may be the path of a Unix socket. Without a CA, the server is recognised by its user.
    """

    address: str
    port: int
    ca_file: str
    ca_path: str
    cert_file: str
    key_file: str


# An address and a port, with or without TLS, or the path of a Unix socket.
Address = Union[tuple[str, int], Secure, str]


class SilentError(OSError):
    """A request was sent and not answered, so it may have had its effect and is not repeated."""


def target_of(at: Address) -> tuple[str, int] | str:
    """Return the address and port of an endpoint, or the path of its socket."""
    if isinstance(at, str):
        return at
    return at[0] if at[0].startswith("/") else (at[0], at[1])


def with_port(address: str, port: object) -> str:
    """Return ADDRESS:PORT, with brackets around an IPv6 address."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def request(method: str, path: str, headers: dict[str, object], content: bytes = b"") -> bytes:
    """Return the bytes of a request."""
    lines = [f"{method} {path} HTTP/1.0", *(f"{name}: {value}" for name, value in headers.items())]
    return "\r\n".join(lines).encode("ascii") + END_OF_HEAD + content


def parse(answer: bytes) -> tuple[int, bytes]:
    """Return the status and the body of an answer; raise ValueError if it is not one."""
    head, _, body = answer.partition(END_OF_HEAD)
    _, status, *_ = head.split(None, 2)
    return int(status), body


def exchange(
    at: Address, sent: bytes, seconds: float, *, is_own: bool = True, users: frozenset[int] = frozenset()
) -> bytes:
    """Send a request and return the answer; raise OSError if the server refuses it or does not answer in time."""
    end = time.monotonic() + seconds * timeout_factor()
    with opened(at, seconds, is_own=is_own, users=users) as sock:
        return _converse(sock, sent, end)


@contextmanager
def opened(
    at: Address, seconds: float, *, is_own: bool = True, users: frozenset[int] = frozenset()
) -> Iterator[socket.socket]:
    """Give a connection for one request; raise OSError if there is none in time.

    A request may have a token, so it is sent only to an address of this host, unless the address is not ``is_own``, and
    only to a program of the ``users``, if there are any.
    """
    target = target_of(at)
    if is_own and isinstance(target, tuple) and not sockets.is_local(target[0]):
        raise OSError(errno.EADDRNOTAVAIL, "is not an address of this host")
    seconds *= timeout_factor()
    with connect(target, time.monotonic() + seconds) as sock:
        if users and _owner(sock, target, seconds) not in users:
            raise PermissionError(errno.EACCES, "is a program of another user")
        if not isinstance(at, Secure):
            yield sock
            return
        with _encrypt(sock, at) as encrypted:
            yield encrypted


def receive(path: str, sent: bytes, end: float) -> Iterator[bytes]:
    """Send a request to a Unix socket and yield the answer in parts; raise OSError after the monotonic time ``end``."""
    with connect(path, end) as sock:
        yield from _parts(sock, sent, end)


def connect(target: tuple[str, int] | str, end: float) -> socket.socket:
    """Return a connection; raise OSError if there is none by the monotonic time ``end``."""
    import socket  # noqa: PLC0415 - see system/sockets.py

    if isinstance(target, tuple):
        return socket.create_connection(target, timeout=_left(end))
    while True:
        sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            sock.settimeout(_left(end))
            sock.connect(target)
        except OSError as error:
            sock.close()
            # A busy server accepts connections late, and a Unix socket does not wait for that:
            # https://man7.org/linux/man-pages/man2/connect.2.html (EAGAIN)
            if not isinstance(error, BlockingIOError) or time.monotonic() > end:
                raise
            time.sleep(0.02)
        else:
            return sock


def _left(end: float) -> float:
    return max(end - time.monotonic(), 0.001)


def _parts(sock: socket.socket, sent: bytes, end: float) -> Iterator[bytes]:
    sock.sendall(sent)
    while True:
        sock.settimeout(_left(end))
        part = sock.recv(65536)
        if not part:
            return
        yield part


def _converse(sock: socket.socket, sent: bytes, end: float) -> bytes:
    answer = bytearray()
    try:
        for part in _parts(sock, sent, end):
            answer += part
            if len(answer) >= ANSWER_LIMIT or _is_complete(answer):
                break
    except OSError as error:
        # A port that expects TLS resets the connection after its answer.
        if NEEDS_TLS not in answer:
            raise SilentError(str(error)) from error
    return bytes(answer)


def _owner(sock: socket.socket, target: tuple[str, int] | str, seconds: float) -> int | None:
    """Return the user of the program at the other end.

    For a Unix socket the kernel knows who listened; by now its path may lead to another one.
    """
    if isinstance(target, tuple):
        return sockets.acceptor(sock, target, seconds)
    import socket  # noqa: PLC0415 - see system/sockets.py

    _, user, _ = CREDENTIALS.unpack(sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size))
    return int(user)


def _encrypt(sock: socket.socket, at: Secure) -> socket.socket:
    """Return the connection with TLS; raise OSError if the endpoint has a CA that has not signed its certificate."""
    return tls_context(at.ca_file, at.ca_path, at.cert_file, at.key_file).wrap_socket(sock)


def tls_context(ca_file: str, ca_path: str, cert_file: str, key_file: str) -> ssl.SSLContext:
    """Return TLS for a connection to an agent, with those of Consul's files that are set; OSError if one is bad."""
    import ssl  # noqa: PLC0415 - few commands need it, and importing it takes time

    # Consul's user may have replaced a file by a pipe.
    if not all(os.path.isfile(each) for each in (ca_file, cert_file, key_file) if each):
        raise FileNotFoundError(errno.ENOENT, "a certificate or key is missing")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # An agent's certificate names its datacenter, not its address.
    context.check_hostname = False
    if ca_file or ca_path:
        context.load_verify_locations(ca_file or None, ca_path or None)
    else:
        context.verify_mode = ssl.CERT_NONE
    if cert_file and key_file:
        context.load_cert_chain(cert_file, key_file, password="")
    return context


def _is_complete(answer: bytearray) -> bool:
    """Return whether an answer has the length that it gives."""
    head = answer.find(END_OF_HEAD)
    length = LENGTH.search(answer, 0, head) if head >= 0 else None
    return length is not None and len(answer) >= head + 4 + int(length[1])
