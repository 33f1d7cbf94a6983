"""The names that ``fleet.rollout`` had in earlier releases."""

from __future__ import annotations

from consul_docker_host.fleet.quorum import leaderless_servers as torn_of
from consul_docker_host.fleet.schedule import REPAIRS

__all__ = ["REPAIRS", "torn_of"]
