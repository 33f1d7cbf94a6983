"""The names that ``image.manifest`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.image.manifest import FILE_TYPES as KINDS
from consul_docker_host.image.manifest import seek

__all__ = ["KINDS", "sought"]


def sought(handle: int, place: int, what: int, end: int) -> int:
    """Return the offset of the next data or hole of a file, or its end if there is none."""
    return seek(handle, place, what, end)
