"""The names that ``fleet.rollout`` had in earlier releases."""

from __future__ import annotations

from consul_docker_host.fleet.observing.server_watch import servers_to_ask
from consul_docker_host.fleet.planning.quorum import leaderless_servers, quorum_of
from consul_docker_host.fleet.planning.quorum import leaderless_servers as torn_of
from consul_docker_host.fleet.planning.schedule import REPAIRS

__all__ = ["REPAIRS", "leaderless_servers", "quorum_of", "servers_to_ask", "torn_of"]
