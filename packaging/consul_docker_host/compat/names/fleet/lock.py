"""The names that ``fleet.lock`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.fleet.clusters.lock import DeployLock as Lock
from consul_docker_host.fleet.clusters.lock import lock_clusters as locked

__all__ = ["Lock", "locked"]
