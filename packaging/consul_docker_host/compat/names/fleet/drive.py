"""The names that ``fleet.drive`` had in 0.1.0."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.fleet.drive import Asked, Hosts, limit_hosts, read_inventory, refuse_mistakes

PACKAGES = ("consul-docker-host_*_all.deb", "consul-docker-host-*.noarch.rpm")


def read_hosts(path: Path, limit: str) -> Hosts:
    """Return the data of the inventory's hosts, or of the hosts and groups that ``limit`` names."""
    inventory = read_inventory(path)
    asked = Asked(action="deploy", inventory=str(path), limit=limit, waves="", dry=True, json=False)
    hosts = {host.name: dict(host.data.dict()) for host in inventory}
    return limit_hosts(hosts, {host.name: set(host.groups) for host in inventory}, asked)


def complain(hosts: Mapping[str, Mapping[str, Any]], asked: Asked) -> None:
    """Raise one BuildError with every mistake in the hosts' data."""
    refuse_mistakes(hosts, asked, is_deploy=True)
