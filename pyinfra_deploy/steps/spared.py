"""Tell a host's steps which stopped applications the accepted plan knows of."""

from collections.abc import Callable, Collection, Mapping

from pyinfra.context import host

from pyinfra_deploy.remote.drift import Drift

_SPARED = "consul_docker_host_spared"


def sparing(steps: Callable[[], object], planned: Mapping[str, Collection[Drift]]) -> Callable[[], object]:
    """Return steps that do not wait for an application that the accepted plan has found stopped, while it stays so."""

    def add_steps() -> object:
        stopped = (each for each in planned.get(host.name, ()) if each.is_stopped)
        host.connector_data[_SPARED] = tuple(f"{each.code}:{each.application}" for each in stopped)
        return steps()

    return add_steps


def spared_lines() -> tuple[str, ...]:
    """Return the lines of the current host's check that may be broken, each as CODE:APPLICATION."""
    return tuple(host.connector_data.get(_SPARED, ()))
