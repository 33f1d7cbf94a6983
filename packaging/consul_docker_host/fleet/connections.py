"""Keep a host's ssh connection from one session of a deploy to the next.

A deploy asks each server several times for every wave, and a login takes longer than most questions.
"""

from __future__ import annotations

from typing import Any

import gevent
from paramiko import SSHException
from pyinfra.api.host import Host

# A connection that stays silent for longer is replaced, so a crashed host is reported as unreachable.
ANSWER_SECONDS = 2.0
_idle: dict[str, Any] = {}


def keep(host: Host) -> None:
    """Put aside the connection of a host whose session has ended."""
    if client := getattr(host.connector, "client", None):
        _idle[_key(host)] = client


def resume(host: Host) -> bool:
    """Give a host its former connection; return False if it has none that still answers."""
    client = _idle.pop(_key(host), None)
    if client is None:
        return False
    if not _answers(client):
        client.close()
        return False
    vars(host.connector)["client"], host.connected = client, True
    return True


def _key(host: Host) -> str:
    return repr((host.name, sorted(item for item in host.data.dict().items() if item[0].startswith("ssh_"))))


def _answers(client: Any) -> bool:
    transport = client.get_transport()
    if transport is None or not transport.is_active():
        return False
    try:
        with gevent.Timeout(ANSWER_SECONDS, TimeoutError):
            # Every server answers this request, if only with a refusal (RFC 4254, 4).
            transport.global_request("keepalive@openssh.com", wait=True)
    except (OSError, EOFError, SSHException):
        return False
    return bool(transport.is_active())
