"""The lines in which the build of an image or of user data names what the guard of its hosts closes.

Such hosts are replaced and not upgraded, so none of them keeps what an earlier release has left open.
"""

from collections.abc import Iterator, Mapping

from consul_docker_host.compose.needs import as_started
from consul_docker_host.compose.ports import resolved_services
from consul_docker_host.core.report import fitted, say
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.applications import project_of
from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.model import Settings
lazy from host_program.firewall import private_ports


def print_guard_advice(settings: Settings, work: Workspace, host: Mapping[str, str]) -> None:
    """Print the lines that apply to hosts with these keys of their own."""
    for line in _list_advice(settings, work, host) if settings.guard.enabled else ():
        say(fitted(line))


def _list_advice(settings: Settings, work: Workspace, host: Mapping[str, str]) -> Iterator[str]:
    values = {key.name: key.built_in(settings) for key in read_host_keys()} | dict(host)
    chosen = set(values["APPLICATIONS"].replace(",", " ").split())
    runs_all = "all" in chosen or not (chosen or "APPLICATIONS" in host)
    names = [
        each.name
        for each in settings.applications
        if runs_all or each.name in chosen
        if private_ports.of_services(resolved_services(as_started(project_of(each, settings, work), each.variables)))
    ]
    if names:
        yield (
            f"the private ports of {', '.join(names)} admit only private addresses and the cluster's members;"
            " a load balancer that keeps clients' addresses needs 0.0.0.0: before the port"
        )
    if values["JOIN_TOKEN_COMMAND"] and values["CLOUD_METADATA"] == "auto":
        yield (
            "hosts with JOIN_TOKEN_COMMAND keep containers from the cloud's metadata service;"
            ' if they use the instance\'s role, set guard.cloud_metadata = "open"'
        )
