"""Find the members of a cluster that the inventory lacks, and say how to retire them. No host is asked here."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pyinfra_deploy.inventory.data import Hosts, package_name
from pyinfra_deploy.planning.fleet_warnings import FleetWarning, found_versions
from pyinfra_deploy.planning.hosts import Fleet, Names, is_known
from pyinfra_deploy.remote.repository import NAME
from pyinfra_deploy.ssh.advice import as_root_on

# https://pkg.go.dev/github.com/hashicorp/serf/serf#MemberStatus
ALIVE = 1
FAILED = 4


@dataclass(frozen=True, slots=True, kw_only=True)
class Node:
    """A member as gossip knows it, and those of the package's applications that the catalog has on it."""

    name: str
    address: str
    is_server: bool
    status: int
    applications: Names = ()


def unlisted(fleet: Fleet, hosts: Hosts, members: Sequence[Node]) -> Iterator[Node]:
    """Yield the members that have not left, and that are none of a datacenter's ``hosts``."""
    names = {host: _names_of(fleet, host, data) for host, data in hosts.items()}
    in_inventory = {name for each in names.values() for name in each}
    in_cluster = {name for each in members for name in (each.name.lower(), each.address)}
    # With hosts of two clusters, the members may be those of another fleet.
    if any(fleet.agent(host).get("joined") and in_cluster.isdisjoint(names[host]) for host in hosts):
        return
    others = [each for each in members if in_inventory.isdisjoint((each.name.lower(), each.address))]
    unmatched = [host for host in hosts if not fleet.agent(host) and in_cluster.isdisjoint(names[host])]
    for is_server in (True, False):
        yield from _beyond_doubt(
            fleet,
            [each for each in others if each.is_server == is_server],
            [host for host in unmatched if fleet.targets[host].is_server == is_server],
        )


def _names_of(fleet: Fleet, host: str, data: Mapping[str, Any]) -> set[str]:
    """Return the node name and the address of a host's agent; without its answer, what the inventory suggests."""
    if agent := fleet.agent(host):
        names = [agent.get("node"), agent.get("address")]
    else:
        names = [host, host.partition(".")[0], *map(data.get, ("ssh_hostname", "cdh_node_name", "cdh_host_ip"))]
    return {str(name).lower() for name in names if name}


def _beyond_doubt(fleet: Fleet, members: Sequence[Node], unmatched: Sequence[str]) -> Iterator[Node]:
    """Yield the members that are not taken for one of the hosts whose node is unknown."""
    versions = found_versions(fleet)
    silent = [host for host in unmatched if versions.get(host) or not is_known(fleet, host)]
    # A server without the package may run a pre-existing Consul.
    may_adopt = any(fleet.targets[host].is_server for host in unmatched if host not in silent)
    failed = [each for each in members if each.status == FAILED]
    if not silent:
        yield from failed
    if len(silent) <= len(failed) and not may_adopt:
        yield from (each for each in members if each.status == ALIVE)


def member_warning(node: Node, fleet: Fleet, hosts: Hosts, asked: str) -> FleetWarning:
    """Return the warning of a member that the host ``asked`` has named."""
    facts = ["is a server"] if node.is_server else []
    if node.applications:
        verb = "serves" if node.status == ALIVE else "is registered with"
        facts.append(f"{verb} {', '.join(node.applications)}")
    if node.status == ALIVE:
        with_data = [name for name in node.applications if any(name in fleet.targets[host].with_data for host in hosts)]
        first = f"first move the data of {', '.join(with_data)}, and then " if with_data else ""
        remedy = f"add it to the inventory, unless it is managed elsewhere; or to retire it, {first}run:"
        commands = tuple(_leaving(node, fleet, hosts, asked))
    else:
        facts.insert(0, "is down")
        remedy, commands = _pruning(node, fleet, hosts, asked)
    text = f"the inventory lacks the member {node.name} ({node.address}), which {', and '.join(facts)}"
    return FleetWarning(code="unlisted-member", subject=node.name, text=text, remedy=remedy, commands=commands)


def _leaving(node: Node, fleet: Fleet, hosts: Hosts, asked: str) -> Iterator[str]:
    """Yield the commands for a living member, with the login that the inventory's hosts have in common."""
    shared = {key: value for key, value in hosts[asked].items() if all(at.get(key) == value for at in hosts.values())}
    login = as_root_on(node.address, {**shared, "ssh_hostname": node.address})
    yield f"{login} {NAME} leave"
    # Its containers keep running after it has left.
    if node.applications:
        similar = next(host for host in hosts if node.applications[0] in fleet.targets[host].order)
        history = fleet.observed[asked].history
        remove = "rpm -e" if history and history.family == "rpm" else "apt-get remove -y"
        yield f"{login} {remove} {package_name(hosts[similar])}"


def _pruning(node: Node, fleet: Fleet, hosts: Hosts, asked: str) -> tuple[str, Names]:
    """Return the remedy and the command for a dead member; only a server has the token for it."""
    prune = f"{NAME} consul force-leave -prune"
    name = shlex.quote(node.name)
    if not fleet.targets[asked].is_server:
        return "if it is gone for good, run as root on a server:", (f"{prune} {name}",)
    # The shell on the host reads the name a second time.
    return "if it is gone for good, run:", (f"{as_root_on(asked, hosts[asked])} {prune} {shlex.quote(name)}",)
