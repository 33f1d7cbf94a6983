"""Read on which hosts the inventory places the applications, and in which order cdh.toml has them."""

from collections.abc import Mapping
from typing import Any

from consul_docker_host.fleet.planning.waves import by_datacenter
from pyinfra_deploy.data import APPLICATIONS, Hosts, applications_of, project_of
from pyinfra_deploy.index import applications_index

# Its datacenter and its name: instances in another datacenter get none of its requests.
Application = tuple[str, str]


def order_of(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the applications of a host's package in the order of cdh.toml; none if they are unknown."""
    if (index := applications_index(data)) is not None:
        return tuple(each.name for each in index)
    project = project_of(data)
    return (project.applications if project else None) or ()


def names_on(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the applications that a host is to run; all of its package, unless inventory or project choose some."""
    names = applications_of(data)
    return order_of(data) if names is None else names


def multiplied_data(hosts: Hosts) -> list[str]:
    """Return a warning for each application that keeps data, and would run on several hosts, perhaps by mistake.

    It is no mistake if cdh_applications names the application on each of these hosts.
    """
    lines = []
    for group in by_datacenter(hosts).values():
        for name, data in {
            each.name: each.data for at in group.values() for each in applications_index(at) or ()
        }.items():
            on = [host for host in group if name in names_on(group[host])]
            # Without a project, only the inventory's own key names an application.
            named = [applications_of({APPLICATIONS: group[host].get(APPLICATIONS, "")}) or () for host in on]
            if data and len(on) > 1 and not all(name in names for names in named):
                shown = f"{', '.join(on[:5])}{' ...' if len(on) > 5 else ''}"
                lines.append(
                    f"warning: {name} keeps data ({', '.join(data)}), and each of {len(on)} hosts gets its own: {shown}"
                )
    remedy = f"  set {APPLICATIONS} so that one host runs it; if several hosts are intended, name it on each of them"
    return [*lines, remedy] if lines else []
