"""Read on which hosts the inventory places the applications, and in which order cdh.toml has them."""

from collections.abc import Mapping
from typing import Any

from pyinfra_deploy.inventory.data import APPLICATIONS, applications_of, project_of, with_defaults
from pyinfra_deploy.inventory.index import applications_index, unnamed_data

# Its datacenter and its name: instances in another datacenter get none of its requests.
Application = tuple[str, str]


def order_of(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the applications of a host's package in the order of cdh.toml; none if they are unknown."""
    if (index := applications_index(data)) is not None:
        return tuple(each.name for each in index)
    project = project_of(data)
    return (project.applications if project else None) or ()


def placed_on(data: Mapping[str, Any]) -> tuple[str, ...] | None:
    """Return the applications that a host is to run, whatever data it has; None if only its package knows them."""
    names = applications_of(data)
    unnamed = unnamed_data(data, with_defaults(data)[APPLICATIONS])
    return None if names is None else tuple(name for name in names if name not in unnamed)


def names_on(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the applications that a host is to run, whatever data it has."""
    names = placed_on(data)
    if names is not None:
        return names
    unnamed = unnamed_data(data, with_defaults(data)[APPLICATIONS])
    return tuple(name for name in order_of(data) if name not in unnamed)
