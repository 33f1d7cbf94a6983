"""Find out whether Consul or a container engine is missing: the package configures both, and installs neither."""

from __future__ import annotations

from typing import NamedTuple

from host_program import state
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.settings import APPLY, Host
from host_program.system import process_table, unit_files
from host_program.system.process import have


class Missing(NamedTuple):
    """A program that this host lacks, what follows from that, and how to get it."""

    program: str
    text: str
    remedy: str

    def __str__(self) -> str:
        return f"{self.text}; {self.remedy}"


CONSUL = Missing(
    "consul",
    "Consul is not installed",
    "install it by https://developer.hashicorp.com/consul/install, and it starts by itself",
)
UNIT = Missing(
    "consul",
    f"Consul is not started, because there is no {PACKAGED_UNIT}",
    f"install Consul's package, or write that unit and run: {APPLY}",
)
INSTALL_DOCKER = "install it by https://docs.docker.com/engine/install/"
DOCKER = Missing("docker", "Docker is not installed, so no container is published", INSTALL_DOCKER)
AGENTS_DOCKER = Missing("docker", "Docker is not installed, and Consul runs in a container", INSTALL_DOCKER)


def consul(host: Host) -> Missing | None:
    """Return what keeps this host from having an agent at all."""
    if host.built_in.consul_unit != PACKAGED_UNIT:
        return AGENTS_DOCKER if engine() else None
    if unit_files.load(host, PACKAGED_UNIT) or state.OTHER_AGENT.exists(host) or process_table.agents(host):
        return None
    return UNIT if have("consul") else CONSUL


def engine() -> Missing | None:
    """Return that this host has no container engine."""
    return None if any(map(have, ("docker", "dockerd", "podman"))) else DOCKER


def programs(host: Host) -> tuple[Missing, ...]:
    """Return all that is missing; an engine only if this package has a use for one."""
    agent = consul(host)
    found = (agent, engine() if host.built_in.registrator and agent != AGENTS_DOCKER else None)
    return tuple(each for each in found if each)
