"""The names that ``fleet.waves`` had in 0.2.0 and before."""

from __future__ import annotations

from consul_docker_host.fleet.planning.waves import any_succeeded as has_shown

__all__ = ["has_shown"]
