"""The names that ``repository.intake`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.repository.intake import REPOSITORY_TYPES as KINDS

__all__ = ["KINDS"]
