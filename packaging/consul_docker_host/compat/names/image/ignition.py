"""The names that ``image.ignition`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.snippets.confext import SQUASHFS_SECONDS, write_confext
from consul_docker_host.snippets.ignition import EXTENSION, LATE, RELEASE, TARGET, VERSION, data_url, ignition, place_of

__all__ = [
    "EXTENSION",
    "LATE",
    "RELEASE",
    "SQUASHFS_SECONDS",
    "TARGET",
    "VERSION",
    "data_url",
    "ignition",
    "place_of",
    "write_confext",
]
