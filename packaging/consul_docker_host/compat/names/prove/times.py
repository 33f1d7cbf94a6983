"""The names that prove.times had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers.runner.budget import WHOLE, record

__all__ = ["WHOLE"]


def save_whole(work: Workspace, seconds: float) -> None:
    """Record how long all suites took together."""
    record(work, WHOLE, seconds=seconds, not_run=0)
