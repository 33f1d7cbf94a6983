"""Find the series of Consul for the new hosts of a cluster, if neither cdh.toml nor the inventory names one."""

from consul_docker_host.core.versions import DEFAULT_CONSUL, series_in, version_key
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import Hosts, with_defaults
from pyinfra_deploy.inventory.instructions import Instructions, with_instructions
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.ssh.session import ask, names_of
from pyinfra_deploy.steps.consul import named_version, takes_default


def add_series(hosts: Hosts, everyone: Hosts) -> None:
    """Add the series of its cluster to the data of each host for which nobody has chosen a Consul."""
    for datacenter, group in by_datacenter(hosts).items():
        if names := [name for name, data in group.items() if takes_default(with_defaults(data))]:
            told = Instructions(cluster_series=_ask_series(by_datacenter(everyone)[datacenter]))
            for name in names:
                hosts[name].update(with_instructions(hosts[name], told))


def _ask_series(group: Hosts) -> str:
    """Return the oldest series of the servers, or else of the clients, because no client may be newer than a server."""
    is_known = True
    for role in ("server", "client"):
        answers, faults = ask({name: group[name] for name in names_of(group, role)}, _read_version)
        if versions := [each for each in answers.values() if each[:1].isdecimal()]:
            return series_in(min(versions, key=version_key))
        is_known &= role == "client" or not faults
    return DEFAULT_CONSUL if is_known else ""


def _read_version() -> str:
    """Return the Consul that the current host has, or else the one that the inventory names for it."""
    return "".join(ask_once("consul.sh")[1:]) or named_version(host_data())
