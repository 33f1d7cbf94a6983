"""Warn of an application's TTL checks, which a container can update only at the levels "open" and "full"."""

import re
from collections.abc import Iterator

from consul_docker_host.compose.project import Project
lazy from host_program.consul import access as host_access

TTL = re.compile(r"SERVICE_(\d+_)?CHECK_TTL")


def ttl_warnings(project: Project, access: str) -> Iterator[str]:
    """Yield a warning for each label or variable that sets a TTL check; ``access`` is consul.access."""
    if access in host_access.REGISTERING:
        return
    level = f'with consul.access = "{access}"' if access else "in a cluster of init"
    for service in project.services.values():
        for name, value in (*service.get("labels").named().items(), *service.get("environment").named().items()):
            if TTL.fullmatch(name):
                yield (
                    f"{value.place}: {name} needs the level open: {level}, the container cannot pass its check,"
                    ' so the service stays out of DNS\n  use a healthcheck, or set consul.access = "open"'
                )
