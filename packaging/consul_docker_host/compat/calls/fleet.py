"""Give the modules and classes of ``fleet`` the functions, constants and members that only earlier releases use."""

from collections.abc import Callable, Mapping, Sequence
from importlib import import_module
from typing import Any

from pyinfra_deploy._instructions import FORMER_KEYS


def _lock(module: Any) -> None:
    module.DeployLock.take = module.DeployLock.acquire


def _rollout(_module: Any) -> None:
    """Add the members of 0.6.0. The deploy imports no former name, and so runs without them."""
    import_module("consul_docker_host.compat.former_rollout")


def _settling(module: Any) -> None:
    def settled_views(self: Any, servers: Any) -> dict[str, Any]:
        """Return the servers' views of the cluster, after waiting for a running election."""
        with self._servers() as watch:
            watch.await_election(servers)
        return dict(watch.fresh)

    def settled_quorum(self: Any, servers: Any, views: Mapping[str, Any] | None = None) -> tuple[str, str]:
        """Wait until the cluster of these servers bears a restart; return why not, empty if it does, and the leader.

        ``views`` are answers that the servers have just given.
        """
        with self._servers() as watch:
            reason = watch.await_quorum(servers, views or {})
        return reason, next((name for name, view in watch.fresh.items() if view.is_leader), "")

    module.Rollout.settled_views = settled_views
    module.Rollout.settled_quorum = settled_quorum


def _former_release(module: Any) -> None:
    def former_release(histories: Mapping[str, Any]) -> Any:
        """Return the last release that has served, or the one before it if the last deploy has succeeded.

        After a rollback it is the same release again, so that a repeated command finishes it, and goes no further.
        """
        last = module.last_deploy(histories)
        if last is None or last.is_rollback:
            return last
        earlier = [each for each in module.good_releases(histories) if not (last.has_served and each.is_same(last))]
        return earlier[-1] if earlier else None

    module.former_release = former_release


def _risks(module: Any) -> None:
    def data_left_behind(fleet: Any, datacenter: str, name: str) -> Any:
        """Return the first risk that an application starts on a host without the data that it has on another one."""
        return next(iter(module._wrong_data(fleet, datacenter, name)), None)

    module.data_left_behind = data_left_behind


def _waves(module: Any) -> None:
    def any_succeeded(wave: Sequence[Any]) -> bool:
        """Return whether at least one host succeeded."""
        return any(outcome.is_good for outcome in wave)

    module.any_succeeded = any_succeeded


def _key(constant: str, instruction: str) -> Callable[[Any], None]:
    """Return what gives a module the constant with an instruction's former key."""
    return lambda module: setattr(module, constant, FORMER_KEYS[instruction])


ADAPTERS = {
    "fleet.executing.rollout": _settling,
    "fleet.lock": _lock,
    "fleet.observing.kept_package": _key("KEPT_PACKAGE", "kept_package"),
    "fleet.planning.former_release": _former_release,
    "fleet.planning.revisions": _key("SOURCE", "source"),
    "fleet.planning.risks": _risks,
    "fleet.planning.waves": _waves,
    "fleet.ssh.session": _key("NODE", "node"),
    **dict.fromkeys(("fleet.hosts", "fleet.rollback", "fleet.rollout"), _rollout),
}
