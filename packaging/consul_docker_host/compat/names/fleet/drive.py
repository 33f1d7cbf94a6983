"""The names that ``fleet.drive`` had in earlier releases."""

from __future__ import annotations

from pathlib import Path

from consul_docker_host.fleet.inventory import (
    Asked,
    deploy_mistakes,
    is_own,
    limit_hosts,
    missing_package,
    read_inventory,
    refuse_mistakes,
    repeated_values,
    with_project,
)
from consul_docker_host.fleet.reports.progress import FEW, LAST, SILENT_SECONDS, Beat, is_running, live_table
from consul_docker_host.fleet.ssh.session import ask, silent
from pyinfra_deploy.application_secrets import missing_variables, not_supplied
from pyinfra_deploy.data import Hosts, with_defaults

__all__ = [
    "FEW",
    "LAST",
    "PACKAGES",
    "SILENT_SECONDS",
    "Beat",
    "complain",
    "deploy_mistakes",
    "is_own",
    "is_running",
    "lacking_variables",
    "limit_hosts",
    "live_table",
    "missing_package",
    "read_hosts",
    "read_inventory",
    "refuse_mistakes",
    "repeated_values",
    "with_project",
]
PACKAGES = ("consul-docker-host_*_all.deb", "consul-docker-host-*.noarch.rpm")


def read_hosts(path: Path, limit: str) -> Hosts:
    """Return the data of the inventory's hosts, or of the hosts and groups that ``limit`` names."""
    inventory = read_inventory(path)
    asked = Asked(action="deploy", inventory=str(path), limit=limit, waves="", dry=True, json=False)
    hosts = {host.name: dict(host.data.dict()) for host in inventory}
    return limit_hosts(hosts, {host.name: set(host.groups) for host in inventory}, asked)


def complain(hosts: Hosts, asked: Asked) -> None:
    """Raise one BuildError with every mistake in the hosts' data."""
    refuse_mistakes(hosts, asked, is_deploy=True)


def lacking_variables(hosts: Hosts) -> str:
    """Return a line for each application that would lack a variable on a host; empty if none would."""
    doubtful = {name: data for name, data in hosts.items() if any(not_supplied(with_defaults(data)))}
    if not doubtful:
        return ""
    answers, _ = ask(doubtful, lambda _, host: list(missing_variables(with_defaults(hosts[host.name]))), silent)
    return "\n".join(f"{name}: {line}" for name in hosts for line in answers.get(name, ()))
