"""Decide whether a cluster is one of `init` and `join`, if its inventory lacks cdh_secure_cluster."""

import re
from collections.abc import Callable, Iterator, Mapping
from itertools import filterfalse
from pathlib import Path
from typing import Any

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.clusters.new_key import FOLDER
from pyinfra_deploy.inventory.data import SECURE, Hosts, has_membership, text_of
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.ssh.session import Tell, ask, names_of
from pyinfra_deploy.steps.cluster_kind import find_sign, has_secure_cluster, manual_choice
lazy from host_program.consul.advertise import join_addresses

_CHOOSE = f'add "{SECURE}": True to the inventory for a new secure cluster, or False for a manually configured one'
_NEW_KEY = f'delete it to start a secure cluster, or add "{SECURE}": False to the inventory to use it'
_ADDRESS_KEYS = ("ssh_hostname", "cdh_host_ip", "cdh_node_name")


def secure_by_default(hosts: Hosts, everyone: Hosts, *, is_deploy: bool) -> None:
    """Set cdh_secure_cluster for each cluster of these hosts that is new, or that `init` has started.

    ``everyone`` has all hosts of the inventory, because one that --limit leaves out may have a cluster.
    A deploy gets a BuildError if the hosts are new, but their keys suggest another cluster.
    """
    for group in by_datacenter(everyone).values():
        if hosts.keys().isdisjoint(group) or not _is_undecided(group):
            continue
        is_secure = _ask_kind(group)
        if is_secure is None and is_deploy and (doubt := next(_doubts(group), "")):
            raise BuildError(doubt, hint=_CHOOSE)
        if is_secure is not False:
            for data in filterfalse(has_membership, group.values()):
                data[SECURE] = True


def _is_undecided(group: Hosts) -> bool:
    """Return whether the deploy brings the servers into their cluster, and no key says of which kind that is."""
    servers = [group[name] for name in names_of(group, "server")]
    is_decided = any(data.get(SECURE) or manual_choice(data) for data in group.values())
    return bool(servers) and not is_decided and not any(map(has_membership, servers))


def _ask_kind(group: Hosts) -> bool | None:
    """Return whether the hosts' cluster is secure; None if no host that answers has one."""
    # In a running cluster the servers' answers suffice, and a large fleet is not asked at each deploy.
    for role in ("server", "client"):
        answers, _ = ask({name: group[name] for name in names_of(group, role)}, has_secure_cluster)
        if found := [each for each in answers.values() if each is not None]:
            return any(found)
    return None


def _doubts(group: Hosts) -> Iterator[str]:
    """Yield what speaks against starting a secure cluster on these hosts."""
    own = {*group, *(str(data.get(key)) for data in group.values() for key in _ADDRESS_KEYS)}
    for name, data in group.items():
        project = instructions_in(data).project or read_project(None)
        key = "cdh_join" if data.get("cdh_join") else "consul.retry_join of cdh.toml"
        entries = join_addresses(text_of(data.get("cdh_join") or project.retry_join))
        # An entry is not shown, because one for cloud auto-join may have a password.
        if any(own.isdisjoint((entry, re.sub(r":[0-9]+$", "", entry).strip("[]"))) for entry in entries):
            yield f"{name}: {key} names servers that the inventory does not have, and they may already have a cluster"
        if project.own_token:
            yield f"{name}: a secure cluster makes its own tokens, and would not use {project.own_token} of cdh.toml"


def announce_manual(hosts: Hosts, everyone: Hosts, *, tell: Tell, say: Callable[[str], None]) -> None:
    """Warn of each cluster that this deploy starts without `init`; raise DeployStoppedError if nobody chose that."""
    for datacenter, group in by_datacenter(everyone).items():
        servers = {name: data for name, data in group.items() if _starts_cluster(data)}
        if hosts.keys().isdisjoint(servers):
            continue
        signs, faults = ask(servers, find_sign, tell)
        if faults or any(signs.values()):
            continue
        choice = next(filter(None, map(manual_choice, group.values())), "the settings on its hosts")
        key = Path(str(next(iter(servers.values())).get(choice)))
        if key.parent.name == FOLDER and _ask_kind(group) is None:
            raise DeployStoppedError(f"{key} is the key of an earlier cluster, which no host has; {_NEW_KEY}")
        prefix = f"{datacenter}: " if datacenter else ""
        say(f"warning: {prefix}the new cluster is manually configured, because of {choice}")
        say("  it has TLS, ACLs and backups only if you set them up")


def _starts_cluster(data: Mapping[str, Any]) -> bool:
    project = instructions_in(data).project or read_project(None)
    is_server = (data.get("cdh_role") or project.role) == "server"
    return is_server and bool(data.get("cdh_bootstrap_expect") or project.bootstrap_expect) and not has_membership(data)
