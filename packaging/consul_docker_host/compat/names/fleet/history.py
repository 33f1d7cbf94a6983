"""The names that ``fleet.history`` had in 0.6.0."""

from __future__ import annotations

from consul_docker_host.fleet.outcome import Outcome
from consul_docker_host.fleet.planning.next_revision import serves_everywhere
from consul_docker_host.fleet.ssh.session import ask, silent
from pyinfra_deploy.data import Hosts
from pyinfra_deploy.history import History
from pyinfra_deploy.host import host_data
from pyinfra_deploy.releases import read_history

__all__ = ["read_histories", "serves_everywhere"]


def read_histories(hosts: Hosts) -> tuple[dict[str, History], tuple[Outcome, ...]]:
    """Return the history of each host, and the faults of those that give no answer."""
    return ask(hosts, lambda _opened, _host: read_history(host_data()), silent)
