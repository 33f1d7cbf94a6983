"""The names that ``repository.archive`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.repository.archive import Record as State

__all__ = ["State"]
