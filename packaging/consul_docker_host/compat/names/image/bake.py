"""The names that ``image.bake`` had in 0.2.0 and before."""

from __future__ import annotations

from consul_docker_host.image.bake import timeout_factor as patience

__all__ = ["patience"]
