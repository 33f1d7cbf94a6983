"""The names that ``fleet.ssh_config`` had in 0.5.0."""

from __future__ import annotations

from consul_docker_host.fleet.paramiko_login import (
    AT_ONCE,
    DEFAULT_KNOWN_HOSTS,
    KNOWN_HOSTS,
    PLAIN,
    alias_file,
    block,
    destination,
    known_hosts,
    proxy_command,
    resolve,
    split,
    why_unreachable,
    without_blanks,
)

__all__ = [
    "AT_ONCE",
    "DEFAULT_KNOWN_HOSTS",
    "KNOWN_HOSTS",
    "PLAIN",
    "alias_file",
    "block",
    "destination",
    "known_hosts",
    "proxy_command",
    "resolve",
    "split",
    "why_unreachable",
    "without_blanks",
]
