"""The names that ``publishing`` had in 0.1.0."""

from __future__ import annotations

from pathlib import Path

from consul_docker_host.commands.build import read_settings
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.repository import publish
from consul_docker_host.repository.publish import SOON, WARNING, make_archive_key, summary, warnings
from consul_docker_host.settings.sources import Given

__all__ = ["SOON", "WARNING", "make_archive_key", "publish_dist", "summary", "warnings"]


def publish_dist(work: Workspace, *, settings: Path | None, channel: str, key: str, with_consul: bool) -> None:
    """Add the packages of dist/ to a channel of dist/repository/, and print its content."""
    chosen = read_settings(work, Given(files=(str(settings),) if settings else ()))
    publish.publish_dist(work, chosen, channel=channel, key=key, with_consul=with_consul)
