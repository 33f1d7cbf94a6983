"""The names that ``fleet.history`` had in 0.6.0."""

from __future__ import annotations

from pyinfra.api.host import Host

from consul_docker_host.fleet.history import Hosts
from consul_docker_host.fleet.next_revision import serves_everywhere
from consul_docker_host.fleet.outcome import Outcome
from consul_docker_host.fleet.session import Session, ask, silent, still_connected
from pyinfra_deploy.host import host_data
from pyinfra_deploy.releases import History, read_history

__all__ = ["read_histories", "serves_everywhere"]


def read_histories(hosts: Hosts) -> tuple[dict[str, History], tuple[Outcome, ...]]:
    """Return the history of each host, and the faults of those that give no answer."""

    def question(_opened: Session, host: Host) -> History:
        with still_connected(host):
            return read_history(host_data())

    return ask(hosts, question, silent)
