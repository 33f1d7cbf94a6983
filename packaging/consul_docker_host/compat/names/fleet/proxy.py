"""The names that ``fleet.proxy`` had in 0.5.0."""

from __future__ import annotations

from consul_docker_host.fleet.paramiko_login import use_sockets

__all__ = ["use_sockets"]
