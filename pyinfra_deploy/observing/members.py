"""Compare the inventory with the members of its clusters, which one host of each datacenter is asked for."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any
from urllib.parse import quote

from pyinfra_deploy.inventory.data import FLEET, Hosts
from pyinfra_deploy.observing.unlisted import ALIVE, Node, member_warning, unlisted
from pyinfra_deploy.planning.fleet_warnings import FleetWarning, running_nowhere
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.remote.agent import read_api
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.ssh.session import ask


def inventory_warnings(fleet: Fleet, everyone: Hosts) -> tuple[FleetWarning, ...]:
    """Return the warnings of members and of applications that the inventory lacks."""
    warnings: list[FleetWarning] = []
    elsewhere: set[str] = set()
    for names in fleet.datacenters.values():
        hosts = {name: everyone[name] for name in names}
        members = [name for name in hosts if _speaks_for_fleet(fleet, name, hosts[name])]
        if not members:
            continue
        # Under ACLs, a server may read the most.
        asked = max(members, key=lambda name: fleet.targets[name].is_server)
        nodes = _unlisted_nodes(fleet, hosts, asked)
        warnings += [member_warning(each, fleet, hosts, asked) for each in nodes if each.is_server or each.applications]
        elsewhere.update(name for each in nodes if each.status == ALIVE for name in each.applications)
    # A rollback does not place the applications by the inventory.
    if not fleet.is_rollback:
        warnings += running_nowhere(fleet, elsewhere)
    return tuple(warnings)


def _speaks_for_fleet(fleet: Fleet, host: str, data: Mapping[str, Any]) -> bool:
    """Return whether a host has joined, and is no stranger: nobody must be told to retire another fleet's members."""
    if not fleet.agent(host).get("joined"):
        return False
    seen = fleet.observed[host]
    name = seen.history.record.fleet if seen.history else ""
    is_of_other = bool(name and data.get(FLEET)) and name != data[FLEET]
    return seen.compared.is_good and not is_of_other


def _unlisted_nodes(fleet: Fleet, hosts: Hosts, asked: str) -> Sequence[Node]:
    """Return the members beyond these hosts; the catalog is read only if there is one."""
    shipped = sorted({name for host in hosts for name in fleet.targets[host].order})

    def question() -> list[Node]:
        members = read_api("agent/members")[0] or ()
        nodes = sorted(unlisted(fleet, hosts, list(map(_node, members))), key=lambda each: each.name)
        served = read_instances(shipped) if nodes else set()
        return [
            replace(each, applications=tuple(name for name in shipped if (each.name, name) in served)) for each in nodes
        ]

    answers, _ = ask({asked: hosts[asked]}, question)
    return tuple(answers.get(asked, ()))


def _node(member: Mapping[str, Any]) -> Node:
    # https://developer.hashicorp.com/consul/api-docs/agent#list-members
    return Node(
        name=one_line(member["Name"]),
        address=one_line(member["Addr"]),
        is_server=member["Tags"].get("role") == "consul",
        status=member["Status"],
    )


def read_instances(applications: Sequence[str]) -> set[tuple[str, str]]:
    """Return the node and the application of each service that the registrar has published."""
    # https://developer.hashicorp.com/consul/api-docs/catalog#filtering-1
    queries = {name: "?filter=" + quote(f'ServiceMeta["docker-project"] == "{name}"') for name in applications}
    services = read_api(*(f"catalog/services{query}" for query in queries.values()))
    paths = {
        f"catalog/service/{quote(service, safe='')}{queries[name]}": name
        for name, own in zip(queries, services, strict=True)
        for service in own or ()
    }
    answers = zip(paths.values(), read_api(*paths), strict=True)
    return {(one_line(each["Node"]), name) for name, instances in answers for each in instances or ()}
