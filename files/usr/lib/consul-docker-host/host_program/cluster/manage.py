"""Call this server's API with the management token; a refusal raises Failure with Consul's reason."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from typing import Any

from host_program.consul import api
from host_program.consul.credentials import MANAGEMENT
from host_program.settings import Host
from host_program.system.output import PROGRAM, Failure, shorten
from host_program.system.process import patience

SECONDS = 15.0
PAUSE = 0.2


def token(host: Host) -> str:
    """Return the management token; empty if this host has none, or this user may not read it."""
    return api.read_token(host, MANAGEMENT)


def ask(host: Host, path: str) -> api.Answer:
    """Return the answer to a GET, whatever it is."""
    return api.ask(host, path, token=token(host), seconds=SECONDS)


def call(host: Host, method: str, path: str, document: object = None, *, by: str = "", seconds: float = SECONDS) -> Any:
    """Send a document, and return the answer's JSON; ``by`` is another token than this server's."""
    content = api.Secret(b"" if document is None else json.dumps(document).encode())
    status, body = api.fetch(host, path, method=method, token=by or token(host), content=content, seconds=seconds)
    if status != api.OK:
        reason = shorten(body.decode(errors="replace")) if status else "it does not answer"
        raise Failure(f"Consul has not accepted {method} /v1/{path}: {reason}; see {PROGRAM} check")
    return json.loads(body or b"null")


def wait_until(is_done: Callable[[], object], seconds: float) -> bool:
    """Call a function until it returns a true value, and return whether it did so in time."""
    end = time.monotonic() + seconds * patience()
    while not is_done():
        if time.monotonic() >= end:
            return False
        time.sleep(PAUSE)
    return True
