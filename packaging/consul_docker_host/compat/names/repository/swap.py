"""The names that ``repository.swap`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.repository.swap import replace_folder as take_place

__all__ = ["take_place"]
