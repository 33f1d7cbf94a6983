"""Let the functions and classes of ``fleet`` take the calls of 0.1.0."""

from __future__ import annotations

import functools
from typing import Any

from consul_docker_host.compat.calls import widened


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
    cls, today = module.Rollout, module.Rollout.roll_servers

    def roll_servers(self: Any, datacenter: Any = None, **options: Any) -> bool:
        """Deploy to the servers of one datacenter, or else of all, and return whether clients may follow."""
        datacenters = module.by_datacenter(self.hosts).values() if datacenter is None else [datacenter]
        return all(today(self, each, **options) for each in datacenters)

    def quorum_fault(self: Any, servers: Any) -> str:
        """Wait until these servers are a healthy quorum; return why they are not, empty if they are."""
        return str(self.settled_quorum(servers)[0])

    cls.roll_servers, cls.quorum_fault = roll_servers, quorum_fault
    cls.stop = widened(cls.stop, renamed={"why": "reason"})


ADAPTERS = {"fleet.drive": _drive, "fleet.lock": _lock, "fleet.rollout": _rollout}
