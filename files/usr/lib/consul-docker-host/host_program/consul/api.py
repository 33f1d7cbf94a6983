"""Ask the HTTP API of the local Consul agent, with the agent's own token.

The token is sent only in a header, so no list of processes shows it. Proxies in the environment are ignored, because
the address is link-local and a proxy elsewhere cannot reach it.

A request goes to our address. If the API is not there, discovery.py finds its endpoint, which the process then keeps.

The protocol is HTTP/1.0, so a few lines can read the answer: it ends with its given length, or else with the
connection. If the length is given, this program closes the connection and not Consul, whose sockets would otherwise
linger. http.client imports TLS and mail parsers, which takes longer than the complete check.
"""

from __future__ import annotations

import errno
import json
import os
import re
import struct
import time
from typing import TYPE_CHECKING, Any, NamedTuple, Union

from host_program.consul import account
from host_program.consul.secret_files import read_token as read_token  # noqa: PLC0414 - exported
from host_program.settings import RUN, Host
from host_program.system import sockets
from host_program.system.process import patience
from host_program.system.sockets import is_local

if TYPE_CHECKING:
    import socket

SECONDS = 3.0
ANSWER_LIMIT = 16 * 1024 * 1024
TOKEN_LIMIT = 65536
OK = 200
BAD_REQUEST = 400
# Go's answer to a request without TLS at a port that expects it.
NEEDS_TLS = b"Client sent an HTTP request to an HTTPS server"
# This marker file exists while Consul's configuration has no plain HTTP at the usual port, and has the reason:
# private_api.py writes it, and the script "environment" reads it as well.
MOVED = f"{RUN}/api-moved"
REFUSED = (401, 403)
# The number of a process, and those of its user and group: SO_PEERCRED in unix(7).
CREDENTIALS = struct.Struct("iII")
LENGTH = re.compile(rb"^Content-Length:\s*(\d+)\s*$", re.IGNORECASE | re.MULTILINE)


class Secure(NamedTuple):
    """An endpoint with TLS, the CA of the agent's certificate, and a client certificate.

    The address may be the path of a Unix socket. Without a CA, the agent is recognised by its user.
    """

    address: str
    port: int
    ca_file: str
    ca_path: str
    cert_file: str
    key_file: str


# An address and a port, with or without TLS, or the path of a Unix socket.
Place = Union[tuple[str, int], Secure, str]


# The endpoint that was found elsewhere than expected, by the root of the host.
_found: dict[str, Place] = {}


class SilentError(OSError):
    """A request was sent and not answered, so it may have had its effect and is not repeated."""


class Secret(bytes):
    """Content that only Consul may receive."""


class Answer(NamedTuple):
    """The agent's answer: the HTTP status (0: no answer), and the body's JSON (None: not JSON)."""

    status: int
    value: Any

    @property
    def is_ok(self) -> bool:
        """Whether the agent answered the request."""
        return self.status == OK

    @property
    def is_refused(self) -> bool:
        """Whether the agent requires another token."""
        return self.status in REFUSED

    def pick(self, *keys: str) -> Any:
        """Return the value below the keys; None if one of them is missing."""
        value = self.value
        for key in keys:
            value = value.get(key) if isinstance(value, dict) else None
        return value

    def text(self, *keys: str) -> str:
        """Return the string below the keys; empty if there is none."""
        value = self.pick(*keys)
        return value if isinstance(value, str) else ""


def ask(
    host: Host,
    path: str,
    *,
    method: str = "GET",
    token: str | None = None,
    seconds: float = SECONDS,
    at: Place | None = None,
) -> Answer:
    """Ask the local agent for /v1/PATH, with its own token unless another one is given; never raise."""
    status, body = fetch(host, path, method=method, token=token, seconds=seconds, at=at)
    try:
        return Answer(status, json.loads(body))
    except (ValueError, RecursionError):
        return Answer(status, None)


def fetch(
    host: Host,
    path: str,
    *,
    method: str = "GET",
    token: str | None = None,
    content: bytes = b"",
    seconds: float = SECONDS,
    at: Place | None = None,
    is_own: bool = True,
) -> tuple[int, bytes]:
    """Send ``content`` to /v1/PATH of the local agent and return the HTTP status and the unparsed body.

    The agent's own token is sent unless another one is given. The status is 0 if the agent does not answer. Without
    ``at``, the request goes to wherever the agent serves its API. In a container the address is not the container's own
    (``is_own``). A token goes only to Consul itself, and so does a Secret.
    """
    secret = read_token(host, "AGENT_TOKEN_FILE") if token is None else token

    def send(place: Place) -> tuple[int, bytes] | None:
        """Return the answer; None if the request has not reached the API."""
        # A local user may listen at our address while Consul is down, and would receive the secret.
        is_checked = bool(secret or isinstance(content, Secret)) and is_own and not host.root
        is_unverified = isinstance(place, Secure) and not (place.ca_file or place.ca_path) and not host.root
        users = {"users": account.trusted(host)} if is_checked or is_unverified else {}
        request = _request(host, place, f"{method} /v1/{path}", secret, content)
        try:
            head, _, body = exchange(place, request, seconds, is_own=is_own, **users).partition(b"\r\n\r\n")
            status = int(head.split(None, 2)[1])
        except (SilentError, ValueError, IndexError):
            return 0, b""
        except OSError:
            return None
        return None if status == BAD_REQUEST and body.startswith(NEEDS_TLS) else (status, body)

    if at or not is_own:
        return send(at or endpoint(host)) or (0, b"")
    place = _found.get(host.root) or (None if os.path.exists(host.path(MOVED)) else endpoint(host))
    answer = send(place) if place else None
    if answer is None:
        other = _search(host, place, seconds)
        answer = send(other) if other else None
    return answer or (0, b"")


def _search(host: Host, tried: Place | None, seconds: float) -> Place | None:
    """Find and keep another endpoint than the one that was tried."""
    from host_program.consul import discovery  # noqa: PLC0415 - an agent at our address needs neither
    from host_program.consul.config import effective  # noqa: PLC0415 - an agent at our address needs neither

    # Below a prefix, the agent at Consul's default endpoint is that of another host.
    skipped = (tried, ("127.0.0.1", host.built_in.http_port) if host.root else None)
    place, _ = discovery.locate(host, effective.read(host), seconds=seconds, least=min(seconds, 1.0), but=skipped)
    if place:
        _found[host.root] = place
    return place


def answers_privately(host: Host) -> bool:
    """Return whether the running agent is found only with TLS, or at a Unix socket."""
    return ask(host, "agent/self").status != 0 and isinstance(_found.get(host.root), (Secure, str))


def _request(host: Host, place: Place, start: str, token: str, content: bytes) -> bytes:
    target = target_of(place)
    address, port = target if isinstance(target, tuple) else (host.built_in.address, host.built_in.http_port)
    lines = [f"{start} HTTP/1.0", f"Host: {address}:{port}", f"Content-Length: {len(content)}"]
    lines.append("Connection: keep-alive")
    if token:
        lines.append(f"X-Consul-Token: {token}")
    return "\r\n".join([*lines, "", ""]).encode("ascii") + content


def target_of(place: Place) -> tuple[str, int] | str:
    """Return the address and port of an endpoint, or the path of its socket."""
    if isinstance(place, str):
        return place
    return place[0] if place[0].startswith("/") else (place[0], place[1])


def endpoint(host: Host) -> tuple[str, int]:
    """Return the usual address and port of the local agent's API: ours, or another one of this host that it listens at.

    An agent that ran before the package listens at our address only after a restart.
    """
    port = host.built_in.http_port
    return place_of(host, port) or host.built_in.address, port


def place_of(host: Host, port: int) -> str:
    """Return an address of this host at which a program listens at the port, if it does not do so at ours; else ''."""
    listening = sockets.addresses(host, port)
    if not listening or listening & {host.built_in.address, "0.0.0.0", "::"}:  # noqa: S104 - nothing is bound
        return ""
    return min(listening, key=lambda each: (each != "127.0.0.1", each))


def exchange(
    place: Place, request: bytes, seconds: float, *, is_own: bool = True, users: frozenset[int] = frozenset()
) -> bytes:
    """Send a request and return the answer; raise OSError if the agent refuses it or does not answer in time.

    A request may have a token, so it is sent only to an address of this host, unless the address is not ``is_own``, and
    only to a program of the ``users``, if there are any.
    """
    target = target_of(place)
    if is_own and isinstance(target, tuple) and not is_local(target[0]):
        raise OSError(errno.EADDRNOTAVAIL, "is not an address of this host")
    seconds *= patience()
    end = time.monotonic() + seconds
    with _connect(target, seconds) as link:
        if users and _owner(link, target, seconds) not in users:
            raise PermissionError(errno.EACCES, "is a program of another user")
        if not isinstance(place, Secure):
            return _converse(link, request, end)
        with _encrypt(link, place) as encrypted:
            return _converse(encrypted, request, end)


def _converse(link: socket.socket, request: bytes, end: float) -> bytes:
    answer = bytearray()
    try:
        link.sendall(request)
        while len(answer) < ANSWER_LIMIT and not _is_complete(answer):
            link.settimeout(max(end - time.monotonic(), 0.001))
            part = link.recv(65536)
            if not part:
                break
            answer += part
    except OSError as error:
        # A port that expects TLS resets the connection after its answer.
        if NEEDS_TLS not in answer:
            raise SilentError(str(error)) from error
    return bytes(answer)


def _owner(link: socket.socket, place: Place, seconds: float) -> int | None:
    """Return the user of the program at the other end.

    For a Unix socket the kernel knows who listened; by now its path may lead to another one.
    """
    if isinstance(place, tuple):
        return sockets.acceptor(link, place, seconds)
    import socket  # noqa: PLC0415 - see system/sockets.py

    _, user, _ = CREDENTIALS.unpack(link.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size))
    return int(user)


def _connect(place: Place, seconds: float) -> socket.socket:
    import socket  # noqa: PLC0415 - see system/sockets.py

    if isinstance(place, tuple):
        return socket.create_connection(place[:2], timeout=seconds)
    link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        link.settimeout(seconds)
        link.connect(place)
    except OSError:
        link.close()
        raise
    return link


def _encrypt(link: socket.socket, place: Secure) -> socket.socket:
    """Return the connection with TLS; raise OSError if the endpoint has a CA that has not signed its certificate."""
    import ssl  # noqa: PLC0415 - only an agent without HTTP needs it, and importing it takes time

    # Consul's user may have put a pipe into the place of a file.
    if not all(os.path.isfile(each) for each in (place.ca_file, place.cert_file, place.key_file) if each):
        raise FileNotFoundError(errno.ENOENT, "a certificate or key is missing")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # The address is of this host, and an agent's certificate names its datacenter, not the address.
    context.check_hostname = False
    if place.ca_file or place.ca_path:
        context.load_verify_locations(place.ca_file or None, place.ca_path or None)
    else:
        context.verify_mode = ssl.CERT_NONE
    if place.cert_file and place.key_file:
        context.load_cert_chain(place.cert_file, place.key_file, password="")
    return context.wrap_socket(link)


def _is_complete(answer: bytearray) -> bool:
    """Return whether an answer has the length that it gives."""
    head = answer.find(b"\r\n\r\n")
    length = LENGTH.search(answer, 0, head) if head >= 0 else None
    return length is not None and len(answer) >= head + 4 + int(length[1])
