"""The names that ``image.ami`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.image.ami import EC2_ARCHITECTURES as ARCHITECTURES

__all__ = ["ARCHITECTURES"]
