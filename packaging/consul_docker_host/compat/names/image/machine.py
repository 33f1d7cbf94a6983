"""The names that ``image.machine`` had in 0.2.0 and before."""

from __future__ import annotations

from consul_docker_host.image.machine import FREE_SPACE as ROOM

__all__ = ["ROOM"]
