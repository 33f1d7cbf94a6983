"""Give the classes of ``fleet`` their former members. The deploy imports no former name, and so runs without these."""

from importlib import import_module
from typing import Any


def _lock(module: Any) -> None:
    module.DeployLock.take = module.DeployLock.acquire


def _rollout(_module: Any) -> None:
    import_module("consul_docker_host.compat.former_rollout")


ADAPTERS = {"fleet.lock": _lock, **dict.fromkeys(("fleet.hosts", "fleet.rollback", "fleet.rollout"), _rollout)}
