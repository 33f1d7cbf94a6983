"""The names that ``fleet.rollout`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.fleet.rollout import leaderless_servers as torn_of

__all__ = ["torn_of"]
