"""Keep a host's ssh connection from one session of a deploy to the next.

A deploy asks each server several times for every wave, and a login takes longer than most questions.
"""

from __future__ import annotations

import gevent
from pyinfra.api.host import Host

from consul_docker_host.fleet.ssh import paramiko_connections
from consul_docker_host.fleet.ssh.connector import Connector
from consul_docker_host.fleet.ssh.shell import Shell

# A connection that stays silent for longer is replaced, so a crashed host is reported as unreachable.
ANSWER_SECONDS = 2.0
_idle: dict[str, list[Shell]] = {}


def keep(host: Host) -> None:
    """Put aside the connection of a host whose session has ended."""
    if isinstance(host.connector, Connector) and host.connector.shell and host.connector.shell.is_open:
        _idle.setdefault(_key(host), []).append(host.connector.shell)
    paramiko_connections.keep(_key(host), host)


def resume(host: Host) -> bool:
    """Give a host its former connection; return False if it has none that still answers."""
    shells = _idle.get(_key(host))
    if not shells or not isinstance(host.connector, Connector):
        return paramiko_connections.resume(_key(host), host, ANSWER_SECONDS)
    shell = shells.pop()
    try:
        shell.run("true", seconds=ANSWER_SECONDS)
    except OSError:
        return False
    host.connector.shell = shell
    host.connected = True
    return True


def close_all() -> None:
    """End the connections that were put aside."""
    closing = [gevent.spawn(shell.close) for shells in _idle.values() for shell in shells]
    _idle.clear()
    gevent.joinall(closing)


def _key(host: Host) -> str:
    return repr((host.name, sorted(item for item in host.data.dict().items() if item[0].startswith("ssh_"))))
