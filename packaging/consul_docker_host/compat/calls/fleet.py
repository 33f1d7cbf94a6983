"""Let the functions and classes of ``fleet`` take the calls of earlier releases."""

from __future__ import annotations

import functools
from typing import Any

from consul_docker_host.compat.calls import widened


def _connections(module: Any) -> None:
    from consul_docker_host.compat import former_connections  # noqa: PLC0415 - only a deploy needs it

    today_keep, today_resume = module.keep, module.resume

    def keep(host: Any) -> None:
        """Put aside the connection of a host whose session has ended."""
        today_keep(host)
        former_connections.keep(module._key(host), host)

    def resume(host: Any) -> bool:
        """Give a host its former connection; return False if it has none that still answers."""
        return bool(today_resume(host)) or former_connections.resume(module._key(host), host, module.ANSWER_SECONDS)

    module.keep, module.resume = keep, resume


def _session(module: Any) -> None:
    from consul_docker_host.compat.former_connections import is_active  # noqa: PLC0415 - only a deploy needs it

    today = module.is_connected

    def is_connected(host: Any) -> bool:
        """Return whether the connection to the host is still open."""
        client = getattr(host.connector, "client", None)
        return is_active(client) if client else bool(today(host))

    module.is_connected = is_connected


def _drive(module: Any) -> None:
    today = module.shown

    @functools.wraps(today)
    def shown(*arguments: Any, quiet: Any, **options: Any) -> Any:
        if isinstance(quiet, bool):
            quiet = [] if quiet else None
        return today(*arguments, quiet=quiet, **options)

    module.shown = shown
    module.guarded = widened(module.guarded, renamed={"note": "show_line"})


def _lock(module: Any) -> None:
    module.DeployLock.take = module.DeployLock.acquire


def _rollout(module: Any) -> None:
    from consul_docker_host.compat.former_rollout import METHODS  # noqa: PLC0415 - only a deploy needs it

    cls = module.Rollout
    for method in METHODS:
        setattr(cls, method.__name__, method)
    cls.placement = property(lambda self: self.fleet.placement)
    cls.stop = widened(cls.stop, renamed={"why": "reason"})


ADAPTERS = {
    "fleet.connections": _connections,
    "fleet.drive": _drive,
    "fleet.lock": _lock,
    "fleet.rollout": _rollout,
    "fleet.session": _session,
}
