"""Call this server's API with the management token; a refusal raises Failure with Consul's reason."""

from __future__ import annotations

from typing import Any

from host_program.consul import api
from host_program.consul.api import Client
from host_program.consul.secret_files import MANAGEMENT
from host_program.settings import Host


def token(host: Host) -> str:
    """Return the management token; empty if this host has none, or this user may not read it."""
    return api.read_token(host, MANAGEMENT)


def ask(host: Host, path: str) -> api.Answer:
    """Return the answer to a GET, whatever it is."""
    return Client(host, token=token(host)).ask(path)


def call(
    host: Host, method: str, path: str, document: object = None, *, by: str = "", seconds: float = api.CLIENT_SECONDS
) -> Any:
    """Send a document, and return the answer's JSON; ``by`` is another token than this server's."""
    return Client(host, token=by or token(host), seconds=seconds).call(method, path, document)
