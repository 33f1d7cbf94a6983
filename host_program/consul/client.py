"""Call an agent's API with a token: what the commands share above the single requests of api.py."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from host_program.consul import api
from host_program.consul.api import Answer
from host_program.settings import Host
from host_program.system.http import Address
from host_program.system.output import PROGRAM, Failure, shorten

SECONDS = 15.0
# For the keyring, the agent answers only after every member has answered.
KEYRING_SECONDS = 60.0
TRANSFER_LEADER = "operator/raft/transfer-leader"


class Client(NamedTuple):
    """An agent's API, by default wherever this host's is, and the caller's token, by default the agent's own."""

    host: Host
    place: Address | None = None
    token: str | None = None
    seconds: float = SECONDS

    def ask(self, path: str) -> Answer:
        """Return the answer to a GET, whatever it is."""
        return api.ask(self.host, path, token=self.token, at=self.place, seconds=self.seconds)

    def read(self, path: str) -> Answer:
        """Return a quick answer to the caller's token, or to the agent's own if that one is refused or missing."""
        answer = api.ask(self.host, path, token=self.token or None, at=self.place)
        return api.ask(self.host, path, at=self.place) if answer.is_refused and self.token else answer

    def items(self, path: str) -> list[Any]:
        """Return the list at a path; raise Failure if the query fails."""
        value = api.require(self.read(path), is_ok=True).value
        return value if isinstance(value, list) else []

    def request(self, method: str, path: str, content: bytes = b"") -> tuple[int, bytes]:
        """Send a request, and return the status and the body."""
        options: dict[str, Any] = {"token": self.token, "at": self.place, "seconds": self.seconds}
        return api.fetch(self.host, path, method=method, content=content, **options)

    def send(self, method: str, path: str, content: bytes = b"") -> tuple[int, str]:
        """Send a change, and return the status and the beginning of the body."""
        status, body = self.request(method, path, content)
        return status, shorten(body.decode(errors="replace"))

    def call(self, method: str, path: str, document: object = None) -> Any:
        """Send a document, and return the answer's JSON; a refusal raises Failure with Consul's reason."""
        status, body = self.request(
            method, path, api.Secret(b"" if document is None else json.dumps(document).encode())
        )
        if status != api.OK:
            reason = shorten(body.decode(errors="replace")) if status else "it does not answer"
            raise Failure(f"Consul has not accepted {method} /v1/{path}: {reason}; see {PROGRAM} check")
        return json.loads(body or b"null")

    def transfer_leader(self) -> None:
        """Let another server lead; where that fails, the others elect one when this one stops."""
        self.request("POST", TRANSFER_LEADER)
