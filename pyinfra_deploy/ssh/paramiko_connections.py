"""Keep, resume and test the connection that pyinfra's own connector has made for a user's program."""

from typing import Any

import gevent
from paramiko import SSHException

_idle: dict[str, Any] = {}


def is_active(client: Any) -> bool:
    """Return whether paramiko's connection is open."""
    transport = client.get_transport()
    return transport is not None and bool(transport.is_active())


def keep(key: str, host: Any) -> None:
    """Put aside the host's connection."""
    if client := getattr(host.connector, "client", None):
        _idle[key] = client


def resume(key: str, host: Any, seconds: float) -> bool:
    """Give the host its former connection; return False if it has none that answers within the time."""
    client = _idle.pop(key, None)
    if client is None:
        return False
    if not _answers(client, seconds):
        client.close()
        return False
    host.connector.client = client
    host.connected = True
    return True


def _answers(client: Any, seconds: float) -> bool:
    if not is_active(client):
        return False
    try:
        with gevent.Timeout(seconds, TimeoutError):
            # Every server answers this request, if only with a refusal (RFC 4254, 4).
            client.get_transport().global_request("keepalive@openssh.com", wait=True)
    except OSError, EOFError, SSHException:
        return False
    return is_active(client)
