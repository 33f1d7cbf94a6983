"""Send a request to a local HTTP server, by TCP, a Unix socket or TLS, and read the answer completely or in parts.

http.client speaks the protocol. This module decides who may get a request, and bounds the time and size of the answer.
Proxies in the environment are ignored.
"""

from __future__ import annotations

import errno
import io
import os
import struct
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import IO, TYPE_CHECKING, Any, NamedTuple, Union

from host_program.system import sockets
from host_program.system.process import timeout_factor

if TYPE_CHECKING:
    import socket
    import ssl
    from http.client import HTTPResponse

# A check may have 4 KB of output, which JSON makes up to six times as long.
ANSWER_LIMIT = 64 * 1024 * 1024
PART = 65536
OK, BAD_REQUEST, NOT_FOUND, TOO_MANY, SERVER_ERROR = 200, 400, 404, 429, 500
# Go's answer to a request without TLS at a port that expects it.
NEEDS_TLS = b"Client sent an HTTP request to an HTTPS server"
# The number of a process, and those of its user and group: SO_PEERCRED in unix(7).
CREDENTIALS = struct.Struct("iII")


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


class Request(NamedTuple):
    """A request; if its content is a file, the headers must give the length."""

    method: str
    path: str
    headers: dict[str, str]
    content: bytes | IO[bytes] = b""


class SilentError(OSError):
    """A request was sent and not answered, so it may have had its effect and is not repeated."""


class UnreadableError(SilentError):
    """The answer is cut off or too long."""


class _Timed(io.RawIOBase):
    """A socket as http.client reads it, but with a deadline for the whole answer."""

    def __init__(self, sock: socket.socket, end: float | None) -> None:
        self._sock, self._end = sock, end

    def makefile(self, _: str) -> IO[bytes]:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if self._end:
            self._sock.settimeout(_left(self._end))
        return self._sock.recv_into(buffer)


def target_of(at: Address) -> tuple[str, int] | str:
    """Return the address and port of an endpoint, or the path of its socket."""
    if isinstance(at, str):
        return at
    return at[0] if at[0].startswith("/") else (at[0], at[1])


def with_port(address: str, port: object) -> str:
    """Return ADDRESS:PORT, with brackets around an IPv6 address."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def exchange(at: Address, sent: Request, seconds: float, **options: Any) -> tuple[int, bytes]:
    """Return the status and the whole body of an answer, with the options and the errors of `opened`."""
    body = bytearray()
    with opened(at, sent, seconds, **options) as (status, parts):
        try:
            for part in parts:
                body += part
                if len(body) > ANSWER_LIMIT:
                    raise UnreadableError(f"the answer is longer than {ANSWER_LIMIT >> 20} MB")
        except UnreadableError:
            # A server that refuses a request without reading it resets the connection after its answer.
            if status < BAD_REQUEST:
                raise
    return status, bytes(body)


@contextmanager
def opened(
    at: Address,
    sent: Request,
    seconds: float,
    *,
    is_own: bool = True,
    users: frozenset[int] = frozenset(),
    pause: float | None = 0,
) -> Iterator[tuple[int, Iterator[bytes]]]:
    """Send a request, and give the status and the parts of the body; raise OSError unless all comes in ``seconds``.

    With a ``pause``, only the connection has that deadline, and the server may be silent so long (None: for ever).
    A request may have a token, so it is sent only to an address of this host, unless the address is not ``is_own``, and
    only to a program of the ``users``, if there are any.
    """
    from http import client  # noqa: PLC0415 - many commands send no request, and importing it takes time

    target = target_of(at)
    if is_own and isinstance(target, tuple) and not sockets.is_local(target[0]):
        raise OSError(errno.EADDRNOTAVAIL, "is not an address of this host")
    end = time.monotonic() + seconds * timeout_factor()
    with ExitStack() as stack:
        sock = stack.enter_context(connect(target, end))
        if users and (user := _owner(sock, target, _left(end))) not in users:
            # At its limit of connections, Consul answers and closes at once, and a closed connection has no owner.
            answer = stack.enter_context(client.HTTPResponse(_Timed(sock, end)))  # type: ignore[arg-type]
            if user is None:
                with suppress(OSError, client.HTTPException):
                    answer.begin()
            if answer.status != TOO_MANY:
                raise PermissionError(errno.EACCES, "is a program of another user")
        else:
            if isinstance(at, Secure):
                sock = stack.enter_context(_encrypt(sock, at))
            sock.settimeout(_left(end) if pause == 0 else pause)
            connection = client.HTTPConnection("localhost", blocksize=PART)
            connection.sock = sock
            timed = _Timed(sock, end if pause == 0 else None)
            answer = stack.enter_context(client.HTTPResponse(timed))  # type: ignore[arg-type]
            try:
                # A server may refuse a request without reading it, and its answer says why.
                with suppress(ConnectionError):
                    connection.request(sent.method, sent.path, sent.content, sent.headers)
                answer.begin()
            except (OSError, ValueError, client.HTTPException) as error:
                # The other errors quote what is wrong, which may be a token.
                raise SilentError(str(error) if isinstance(error, OSError) else "this is not HTTP") from None
        yield answer.status, _parts(answer)


def connect(target: tuple[str, int] | str, end: float) -> socket.socket:
    """Return a connection; raise OSError if there is none by the monotonic time ``end``."""
    import socket  # noqa: PLC0415 - see system/sockets.py

    if isinstance(target, tuple):
        sock = socket.create_connection(target, timeout=_left(end))
        # http.client sends the body after the head, and must not wait for an acknowledgement between them.
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return sock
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


def _parts(answer: HTTPResponse) -> Iterator[bytes]:
    from http.client import HTTPException  # noqa: PLC0415 - see opened

    try:
        with suppress(ConnectionError, ValueError, HTTPException):
            while part := answer.read1(PART):
                yield part
            if not answer.length:
                return
    except OSError as error:
        raise SilentError(str(error)) from error
    raise UnreadableError("the answer is cut off")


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
