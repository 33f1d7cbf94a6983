"""Decide whether a cluster is one of `init` and `join`, if its inventory lacks cdh_secure_cluster."""

from collections.abc import Mapping
from typing import Any

from pyinfra_deploy.clusters.new_key import find_sign, read_settings
from pyinfra_deploy.facts import (
    observe,
)
from pyinfra_deploy.inventory.data import DECIDED, JOIN_TOKENS, OPEN_GOSSIP, SECURE, Hosts
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.ssh.session import (
    ask,
    names_of,
)

_DESCRIBING_KEYS = ("cdh_join", OPEN_GOSSIP, *DECIDED, *JOIN_TOKENS)
_DESCRIBING_SETTINGS = ("RETRY_JOIN", *DECIDED.values())


def secure_by_default(hosts: Hosts, everyone: Hosts) -> None:
    """Set cdh_secure_cluster for each cluster of these hosts that is new, or that `init` has started.

    ``everyone`` has all hosts of the inventory, because one that --limit leaves out may have a cluster.
    """
    for group in by_datacenter(everyone).values():
        is_open = hosts.keys() & group.keys() and names_of(group, "server") and not any(map(_decides, group.values()))
        if is_open and _is_new_or_secure(group):
            for name in group:
                everyone[name][SECURE] = True


def _decides(data: Mapping[str, Any]) -> bool:
    """Return whether a host's data or its project say how the host gets into its cluster."""
    project = instructions_in(data).project
    is_described = any(map(data.get, _DESCRIBING_KEYS)) or bool(project and project.describes_cluster)
    return data.get(SECURE) is not None or is_described


def _is_new_or_secure(group: Hosts) -> bool:
    """Ask the hosts. A silent server counts as new, because no secure cluster is started without its answer."""
    # In a running cluster the servers' answers suffice, and a large fleet is not asked at each deploy.
    for role in ("server", "client"):
        chosen = {name: group[name] for name in names_of(group, role)}
        answers, _ = ask(chosen, _is_secure)
        if found := [each for each in answers.values() if each is not None]:
            return any(found)
    return True


def _is_secure() -> bool | None:
    """Return whether a host's cluster is one of `init` and `join`; None if the host has no cluster."""
    if observe().member.cluster:
        return True
    settings = read_settings()
    is_configured = (
        settings.get("ROLE") == "server"
        or settings.get("OPEN_GOSSIP") == "yes"
        or any(map(settings.get, _DESCRIBING_SETTINGS))
    )
    return False if is_configured or find_sign() else None
