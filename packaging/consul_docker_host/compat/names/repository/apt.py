"""The names that ``repository.apt`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.repository.apt import USUAL_ARCHITECTURES as ARCHITECTURES

__all__ = ["ARCHITECTURES"]
