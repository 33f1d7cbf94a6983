"""The module provision of 7ecead3."""

from consul_docker_host.testbed.system_packages import (
    APT_TIMEOUT,
    SystemPackage,
    ensure_packages,
    has_apt,
    read_packages,
)

__all__ = ["APT_TIMEOUT", "SystemPackage", "ensure_packages", "has_apt", "read_packages"]
