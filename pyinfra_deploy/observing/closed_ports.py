"""Find the ports that a host will close to its other networks. The host itself decides by the same function."""

from collections.abc import Iterator, Mapping

from consul_docker_host.compose.needs import as_started
from consul_docker_host.compose.ports import resolved_services
from consul_docker_host.compose.project import Project
from pyinfra_deploy.facts import Stored
from pyinfra_deploy.observing.new_package import NewPackage
from pyinfra_deploy.planning.hosts import ClosedPort
from pyinfra_deploy.remote.repository import NAME
lazy from host_program.firewall import private_ports

# The packages of releases up to 0.8.0 lack it, and close nothing.
MODULE = f"/usr/lib/{NAME}/host_program/firewall/private_ports.py"


def closes_ports(package: NewPackage) -> bool:
    """Return whether a package closes the private ports of its applications."""
    return MODULE in package.files and bool(package.built_in.get("guard"))


def of_containers(stored: Stored, name: str) -> Iterator[ClosedPort]:
    """Yield the private ports that an earlier release has left open, for an application that does not change."""
    for port in private_ports.of_services(stored.open_ports.get(name, {})):
        yield ClosedPort(application=name, **port._asdict())


def of_package(stored: Stored, name: str, package: NewPackage, values: Mapping[str, str]) -> Iterator[ClosedPort]:
    """Yield the private ports of an application's new version that are not closed yet."""
    project = as_started(Project(shown=name, files=package.files_of(name)).load(), values)
    closed = [private_ports.Port(*each) for each in stored.closed_ports.get(name, ())]
    for port in private_ports.of_services(resolved_services(project)):
        # Only the host knows the value of such a variable, and a deploy does not change it.
        is_closed = "$" in port.opened and any(each[:2] == port[:2] for each in closed)
        if port not in closed and not is_closed:
            yield ClosedPort(application=name, **port._asdict())
