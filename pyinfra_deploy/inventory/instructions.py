"""What `cdh` tells the steps of one host, beside the keys of the inventory.

pyinfra gives a host's steps nothing but that host's data, so the instructions travel in it, under one key.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, fields, replace
from typing import Any

lazy from pyinfra_deploy.inventory.project import Project
lazy from pyinfra_deploy.record.history import Release
lazy from pyinfra_deploy.record.revision import Build

KEY = "consul_docker_host_instructions"


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """How the hosts of a datacenter become members, or the ``refusal`` why none can.

    ``servers`` make the join tokens. They are members of ``cluster``, or the one server that starts a new cluster.
    """

    servers: tuple[str, ...] = ()
    cluster: str = ""
    is_new: bool = False
    refusal: str = ""
    token: str = field(default="", repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class Instructions:
    """The instructions for one host. Under pyinfra's own command, a host has the defaults."""

    # From cdh.toml.
    project: Project | None = None
    consul_version: str | None = None  # None until cdh.toml has been read; empty if that names no version

    # From the other hosts: the series for a host without Consul; empty if the servers that may have one do not answer.
    cluster_series: str | None = None

    # From the servers of a secure cluster.
    entry: Entry | None = None

    # From `deploy.status`, in a checkout that has no package to compare.
    without_package: bool = False

    # From the plan, for the host's turn.
    uploaded: str = ""  # the path on the host of the package that was uploaded before the first wave
    may_remove: tuple[str, ...] = ()  # the packages of the container engine or of Consul that --allow gives up
    only_applications: bool = False  # the host is healthy, and nothing changes there but applications
    node: str = ""  # the agent as NODE@ADDRESS, if the plan expects it to keep running

    # From a rollback.
    goal: Build | None = None  # the build to which the fleet returns, if the host has it or can get it
    release: Release | None = None  # the entry of the host's history to install; None if the host stays as it is
    chooses: bool = False  # the rollback has put its own choice into cdh_applications
    source: str | None = None  # the inventory's cdh_packages, in which a rollback must not find a package
    # The content of the package to which the host returns. Its class is the builder's, which is not imported here.
    kept_package: Any = field(default=None, repr=False)


_NONE = Instructions()


def instructions_in(data: Mapping[str, Any]) -> Instructions:
    """Return the instructions in a host's data."""
    instructions: Instructions = data.get(KEY, _NONE)
    return instructions


def with_instructions(data: Mapping[str, Any], added: Instructions) -> dict[str, Any]:
    """Return a copy of a host's data with further instructions; a field that ``added`` does not set stays as it is."""
    names = (each.name for each in fields(Instructions))
    changes = {name: value for name in names if (value := getattr(added, name)) != getattr(_NONE, name)}
    return {**data, KEY: replace(instructions_in(data), **changes)}
