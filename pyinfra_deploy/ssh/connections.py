"""Keep a host's ssh connection from one session of a deploy to the next.

A deploy asks each server several times for every wave, and a login takes longer than most questions.
"""

import gevent
from pyinfra.api.host import Host

from pyinfra_deploy.ssh import paramiko_connections, paramiko_login
from pyinfra_deploy.ssh.connector import Connector
from pyinfra_deploy.ssh.shell import Shell

# A connection that stays silent for longer is replaced, so a crashed host is reported as unreachable.
ANSWER_SECONDS = 2.0
_idle: dict[str, list[Shell]] = {}
_logins: dict[str, gevent.Greenlet[[Host], Exception | None]] = {}


def begin_login(host: Host) -> None:
    """Log in with OpenSSH in the background; ``resume`` takes the connection, or raises the error."""
    if isinstance(host.connector, Connector) and not paramiko_login.is_needed(host.data.dict()):
        _logins[_key(host)] = gevent.spawn(_log_in, host)


def _log_in(host: Host) -> Exception | None:
    try:
        host.connector.connect()
    except Exception as error:
        return error
    keep(host)
    return None


def keep(host: Host) -> None:
    """Put aside the connection of a host whose session has ended."""
    if isinstance(host.connector, Connector) and host.connector.shell and host.connector.shell.is_open:
        _idle.setdefault(_key(host), []).append(host.connector.shell)
    paramiko_connections.keep(_key(host), host)


def resume(host: Host) -> bool:
    """Give a host its former connection; return False if it has none that still answers."""
    if _key(host) in _logins:
        _logins[_key(host)].join()
        if error := _logins.pop(_key(host)).value:
            raise error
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
    gevent.killall(list(_logins.values()))
    _logins.clear()
    closing = [gevent.spawn(shell.close) for shells in _idle.values() for shell in shells]
    _idle.clear()
    gevent.joinall(closing)


def _key(host: Host) -> str:
    return repr((host.name, sorted(item for item in host.data.dict().items() if item[0].startswith("ssh_"))))
