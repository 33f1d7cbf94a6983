"""Ask the HTTP API of the local Consul agent, with the agent's own token, or as a Client with another one.

The token is sent only in a header, so no list of processes shows it. A request goes to our address. If the API is not
there, the endpoints of discovery.py are tried, and the process keeps the one that answers.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterable
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import account, discovery, running
from host_program.consul.config import effective
from host_program.consul.secret_files import read_token as read_token  # noqa: PLC0414 - exported
from host_program.settings import Host
from host_program.system import http
from host_program.system.http import Address, Secure, exchange
from host_program.system.output import PROGRAM, Failure, shorten

OK = http.OK
SECONDS = 3.0
# The status of a member that gossip reaches.
ALIVE = 1
REFUSED = (401, 403)
# From this status on, an answer may be of an agent that is overloaded or fails; 404 is that of another program.
FAILING = http.TOO_MANY
# No server sends this status. It stands for an answer that is cut off, too long, or not JSON.
UNREADABLE = 599
# The endpoint that was found elsewhere than expected, by the root of the host.
_found: dict[str, Address] = {}
# The last unusable answer, by the root of the host. `check` reports it, whichever of its probes has asked.
unusable: dict[str, Answer] = {}
CLIENT_SECONDS = 15.0
# For the keyring, the agent answers only after every member has answered.
KEYRING_SECONDS = 60.0
TRANSFER_LEADER = "operator/raft/transfer-leader"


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

    @property
    def is_unusable(self) -> bool:
        """Whether the agent is at its limit, or its answer unreadable; neither means that there is nothing."""
        return isinstance(self, _Error) and self.status in {FAILING, UNREADABLE}

    @property
    def entries(self) -> list[Any]:
        """The list in the body; empty if it has none."""
        return self.value if isinstance(self.value, list) else []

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


class _Error(Answer):
    """An answer with the status of an error, and the agent's words. It remains a tuple of two."""

    reason = ""


def with_reason(text: str, answer: Answer) -> str:
    """Return a text with the words of the agent's error, if the answer has any."""
    return f"{text}: {answer.reason}" if isinstance(answer, _Error) else text


def describe_failure(answer: Answer) -> str:
    """Return why there is no answer to use."""
    return with_reason("Consul gives no usable answer", answer) if answer.status else "Consul does not answer"


def require(answer: Answer, *, is_ok: bool = False) -> Answer:
    """Return the answer; raise Failure if it is unusable, and with ``is_ok`` after any other failure too."""
    if answer.is_unusable or (is_ok and not answer.is_ok):
        raise Failure(f"{describe_failure(answer)}; see {PROGRAM} check")
    return answer


def ask(
    host: Host,
    path: str,
    *,
    method: str = "GET",
    token: str | None = None,
    seconds: float = SECONDS,
    at: Address | None = None,
    trusted: frozenset[int] = frozenset(),
) -> Answer:
    """Ask the local agent for /v1/PATH, with its own token unless another one is given; never raise."""
    status, body = fetch(host, path, method=method, token=token, seconds=seconds, at=at, trusted=trusted)
    try:
        value = json.loads(body)
    except (ValueError, RecursionError):
        if status == OK and body.strip():
            status, body = UNREADABLE, b"the answer is not JSON"
        if status < http.BAD_REQUEST or not body.strip():
            return Answer(status, None)
        error = _Error(status, None)
        error.reason = shorten(body.decode(errors="replace"))
        if error.is_unusable:
            unusable[host.root] = error
        return error
    if path == "agent/self" and isinstance(value, dict):
        running.correct(host, value)
    return Answer(status, value)


def fetch(  # noqa: PLR0913 - the options of one request
    host: Host,
    path: str,
    *,
    method: str = "GET",
    token: str | None = None,
    content: bytes = b"",
    seconds: float = SECONDS,
    at: Address | None = None,
    is_own: bool = True,
    trusted: frozenset[int] = frozenset(),
) -> tuple[int, bytes]:
    """Send ``content`` to /v1/PATH of the local agent and return the HTTP status and the unparsed body.

    The agent's own token is sent unless another one is given. The status is 0 if the agent does not answer. Without
    ``at``, the request goes to wherever the agent serves its API. In a container the address is not the container's own
    (``is_own``). A token goes only to Consul itself, and so does a Secret; a caller with many requests finds
    the ``trusted`` users once.
    """
    secret = read_token(host, "AGENT_TOKEN_FILE") if token is None else token

    def send(address: Address) -> tuple[int, bytes] | None:
        """Return the answer; None if the request has not reached the API."""
        # A local user may listen at our address while Consul is down, and would receive the secret.
        is_checked = bool(secret or isinstance(content, Secret)) and is_own and not host.root
        is_unverified = isinstance(address, Secure) and not (address.ca_file or address.ca_path) and not host.root
        users = {"users": trusted or account.trusted(host)} if is_checked or is_unverified else {}
        request = http.Request(method, f"/v1/{path}", _headers(host, address, secret), content)
        try:
            status, body = exchange(address, request, seconds, is_own=is_own, **users)
        except http.UnreadableError as error:
            return UNREADABLE, str(error).encode()
        except (http.SilentError, ValueError):
            return 0, b""
        except OSError:
            return None
        return None if status == http.BAD_REQUEST and body.startswith(http.NEEDS_TLS) else (status, body)

    if at or not is_own:
        return send(at or discovery.usual(host)) or (0, b"")
    address = expected(host)
    answer = send(address) if address else None
    if answer is None:
        other = _search(host, address, seconds)
        answer = send(other) if other else None
    return answer or (0, b"")


def expected(host: Host) -> Address | None:
    """Return the endpoint that a request tries first. Finding it takes milliseconds, so many requests share one."""
    return _found.get(host.root) or (None if state.API_MOVED.exists(host) else discovery.usual(host))


def _headers(host: Host, at: Address, token: str) -> dict[str, str]:
    target = http.target_of(at)
    address, port = target if isinstance(target, tuple) else (host.built_in.address, host.built_in.http_port)
    headers = {"Host": http.with_port(address, port)}
    return {**headers, "X-Consul-Token": token} if token else headers


def _search(host: Host, tried: Address | None, seconds: float) -> Address | None:
    """Find and keep another endpoint than the one that was tried."""
    # Below a prefix, the agent at Consul's default endpoint is that of another host.
    skipped = (tried, ("127.0.0.1", host.built_in.http_port) if host.root else None)
    found, _ = locate(host, effective.read(host), seconds=seconds, least=min(seconds, 1.0), but=skipped)
    if found:
        _found[host.root] = found
    return found


def find(host: Host) -> Address | None:
    """Return where the API answers: at our address, or where the configuration puts it; None if it does not."""
    return locate(host, effective.read(host))[0]


def locate(
    host: Host,
    config: effective.Effective,
    *,
    seconds: float = SECONDS,
    least: float = 1.0,
    but: Iterable[Address | None] = (),
) -> tuple[Address | None, Answer]:
    """Return the first endpoint that answers, ``but`` none of these, and the agent's description of itself.

    All endpoints share the ``seconds``, because a Consul that hangs does so at all; each gets at ``least`` so long.
    """
    end = time.monotonic() + seconds
    asked = set(but)
    failing: tuple[Address | None, Answer] = (None, Answer(0, None))
    for each in discovery.candidates(host, config):
        if each in asked:
            continue
        asked.add(each)
        answer = ask(host, "agent/self", at=each, seconds=max(end - time.monotonic(), least))
        if answer.is_ok or answer.is_refused:
            return each, answer
        if failing[0] is None and answer.status >= FAILING:
            failing = each, answer
    return failing


def answers_privately(host: Host) -> bool:
    """Return whether the running agent is found only with TLS, or at a Unix socket."""
    return ask(host, "agent/self").status != 0 and isinstance(_found.get(host.root), (Secure, str))


class Client(NamedTuple):
    """An agent's API, by default wherever this host's is, and the caller's token, by default the agent's own."""

    host: Host
    place: Address | None = None
    token: str | None = None
    seconds: float = CLIENT_SECONDS

    def ask(self, path: str) -> Answer:
        """Return the answer to a GET, whatever it is."""
        return ask(self.host, path, token=self.token, at=self.place, seconds=self.seconds)

    def read(self, path: str) -> Answer:
        """Return a quick answer to the caller's token, or to the agent's own if that one is refused or missing."""
        answer = ask(self.host, path, token=self.token or None, at=self.place)
        return ask(self.host, path, at=self.place) if answer.is_refused and self.token else answer

    def items(self, path: str) -> list[Any]:
        """Return the list at a path; raise Failure if the query fails."""
        return require(self.read(path), is_ok=True).entries

    def request(self, method: str, path: str, content: bytes = b"") -> tuple[int, bytes]:
        """Send a request, and return the status and the body."""
        host, place, token, seconds = self
        return fetch(host, path, method=method, content=content, token=token, at=place, seconds=seconds)

    def send(self, method: str, path: str, content: bytes = b"") -> tuple[int, str]:
        """Send a change, and return the status and the beginning of the body."""
        status, body = self.request(method, path, content)
        return status, shorten(body.decode(errors="replace"))

    def call(self, method: str, path: str, document: object = None) -> Any:
        """Send a document, and return the answer's JSON; a refusal raises Failure with Consul's reason."""
        status, body = self.request(method, path, Secret(b"" if document is None else json.dumps(document).encode()))
        if status != OK:
            reason = shorten(body.decode(errors="replace")) if status else "it does not answer"
            raise Failure(f"Consul has not accepted {method} /v1/{path}: {reason}; see {PROGRAM} check")
        return json.loads(body or b"null")

    def transfer_leader(self) -> None:
        """Let another server lead; where that fails, the others elect one when this one stops."""
        self.request("POST", TRANSFER_LEADER)
