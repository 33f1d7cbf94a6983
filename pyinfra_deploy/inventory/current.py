"""The data of the host on which pyinfra is working."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.context import host

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.inventory.data import DEFAULTS, with_defaults
from pyinfra_deploy.inventory.instructions import Instructions, instructions_in, with_instructions
from pyinfra_deploy.inventory.project import read_project

_DATA = "consul_docker_host_data"


class InvalidDataError(DeployError):
    """A host's data, the keyword arguments or cdh.toml have mistakes; the text has one line for each."""


def given_data(arguments: Mapping[str, object]) -> dict[str, Any]:
    """Return the host's data, overridden by the arguments; package and Consul are the project's by default."""
    given: dict[str, Any] = {**host.data.dict(), **arguments}
    told = instructions_in(given)
    if given.get("cdh_package_name") and told.consul_version is not None:
        return given
    try:
        project = read_project(Path.cwd())
    except BuildError as error:
        raise InvalidDataError(str(error)) from None
    given["cdh_package_name"] = given.get("cdh_package_name") or project.package_name
    version = project.consul_version if told.consul_version is None else told.consul_version
    return with_instructions(given, Instructions(project=told.project or project, consul_version=version))


def use_data(given: Mapping[str, Any]) -> dict[str, Any]:
    """Make these the host's data, with our defaults for missing keys, and return them."""
    data = with_defaults({key: value for key, value in given.items() if key in DEFAULTS})
    told = instructions_in(given)
    # Callers may print the result, so it gets no join token.
    own = Instructions(
        project=told.project,
        consul_version=told.consul_version,
        cluster_series=told.cluster_series,
        only_applications=told.only_applications,
    )
    host.connector_data[_DATA] = data = with_instructions(data, own)
    return data


def host_data() -> dict[str, Any]:
    """Return the host's data, in which the arguments of a user's own deploy file take precedence."""
    return host.connector_data.get(_DATA) or use_data(given_data({}))
