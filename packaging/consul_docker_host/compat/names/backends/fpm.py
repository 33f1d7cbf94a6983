"""The names that ``backends.fpm`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.backends.fpm import COMPRESSIONS as DEB_COMPRESSIONS
from consul_docker_host.backends.fpm import write_root as stage

__all__ = ["DEB_COMPRESSIONS", "stage"]
