"""Single functions of earlier releases; names.py gives them to their modules."""

from __future__ import annotations

import re
from typing import Any

from host_program import state
from host_program.cli.commands import Command
from host_program.cluster import acl
from host_program.consul.admin import subcommands
from host_program.consul.admin.leave import leave as leave_cluster
from host_program.consul.client import Client
from host_program.consul.rendering import storage
from host_program.consul.version import observe
from host_program.containers.docker_dns import address_users
from host_program.settings import Host
from host_program.system import docker
from host_program.system.changes import execute
from host_program.system.output import report, say

DAEMON_JSON_EMPTY = state.StateFile(f"{state.STATE}/daemon.json.empty")


def usage(command: Command) -> str:
    """Return what follows the command's name in its usage."""
    return command.synopsis


def find_server_secrets(queries: Any) -> dict[str, Any]:
    """Return our prepared query from the list of all; empty if it is not there."""
    return acl.find_query(queries, acl.SERVER_SECRETS)


def is_at_least(line: str, version: tuple[int, int]) -> bool:
    """Return whether an observed program is of this version or a later one, or of an unknown one."""
    match = re.search(r" v(\d+)\.(\d+)", line)
    return match is None or (int(match[1]), int(match[2])) >= version


def knows(host: Host, version: tuple[int, int]) -> bool:
    """Return whether Consul's program is of this version or a later one, or of an unknown one."""
    if line := observe(host):
        execute(storage.note(host, state.CONSUL_VERSION, line))
    return is_at_least(line, version)


def is_refusing(host: Host) -> bool:
    """Return whether the guard rejects the DNS queries of containers."""
    return state.REFUSED_CONTAINERS.exists(host)


def inspect_running() -> list[dict[str, Any]]:
    """Return Docker's description of each running container; empty if it does not answer in time."""
    return docker.describe_running() or []


def users(host: Host) -> list[str]:
    """Return the running containers that use our address."""
    return address_users(host, inspect_running())


def print_bridges(host: Host, arguments: list[str]) -> int:
    """Print the bridges that Docker's networks name; exit with 1 if Docker does not answer."""
    del arguments
    names = docker.bridge_names(host)
    say(*sorted(names or ()))
    return 1 if names is None else 0


def report_problems(host: Host, arguments: list[str]) -> int:
    """Report each wrong line of the settings file; exit with 1 if there is one."""
    del arguments
    for problem in host.problems:
        report(str(problem))
    return 1 if host.problems else 0


def leave(host: Host) -> int:
    """Stop this host's agent, and take its node out of the cluster; raise Failure if the quorum would be lost."""
    return leave_cluster(Client(host, token=subcommands.token(["leave"])), ["leave"], stock=None)
