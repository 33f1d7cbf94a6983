"""Decide the order of hosts, the size of waves and whether the next wave may follow; no host is asked here."""

from collections.abc import Mapping, Sequence
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import invocation
from pyinfra_deploy.inventory.data import DEFAULT_DATACENTER, Hosts
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.outcome import Outcome, State

DEFAULT = "1,10%"
# So many hosts are changed in parallel. A larger wave would not be faster, and the lock is renewed between waves.
LARGEST = 50


def parse_sizes(text: str) -> tuple[str, ...]:
    """Return the sizes of ``--waves``: numbers of hosts, or shares of all clients such as 10 %."""
    sizes = tuple(part.strip() for part in text.split(",") if part.strip())
    for size in sizes:
        digits = size.removesuffix("%")
        is_number = digits.isascii() and digits.isdigit() and int(digits) > 0
        if not is_number or (size.endswith("%") and int(digits) > 100):
            raise BuildError(
                f"--waves {text}: {size} is not a wave size", hint=f"use numbers and percentages, e.g. {DEFAULT}"
            )
    return sizes


def wave_size(sizes: Sequence[str], number: int, clients: int) -> int:
    """Return the size of the wave with this number; after the last size all remaining hosts follow, LARGEST at once."""
    if number >= len(sizes):
        return min(max(clients, 1), LARGEST)
    size = sizes[number]
    if size.endswith("%"):
        return min(max(1, -(-clients * int(size[:-1]) // 100)), LARGEST)
    return min(int(size), LARGEST)


def is_sound(wave: Sequence[Outcome]) -> bool:
    """Return whether the deploy may continue: no host is unhealthy, and not all hosts of a larger wave have failed.

    A host that cannot be reached, or whose disk is full, does not stop the deploy of the others. One that failed after
    a step had changed it does: the change itself may be the reason.
    """
    if any(outcome.state is State.UNHEALTHY or (outcome.changed and not outcome.is_good) for outcome in wave):
        return False
    return len(wave) < 2 or any(outcome.is_good for outcome in wave)


def servers_in_order(names: Sequence[str], leader: str) -> tuple[str, ...]:
    """Return the servers with the leader last, so that the cluster elects a new leader only once."""
    return (*(name for name in names if name != leader), *(name for name in names if name == leader))


def datacenter_of(data: Mapping[str, Any]) -> str:
    """Return the datacenter of a host by its data, or else the project's; empty for that of the default settings."""
    name = str(data.get("cdh_datacenter") or read_project(invocation().project).datacenter)
    return "" if name == DEFAULT_DATACENTER else name


def by_datacenter(hosts: Hosts) -> Mapping[str, Hosts]:
    """Return the hosts of each datacenter, both in the inventory's order."""
    groups: dict[str, dict[str, dict[str, Any]]] = {}
    for name, data in hosts.items():
        groups.setdefault(datacenter_of(data), {})[name] = data
    return groups
