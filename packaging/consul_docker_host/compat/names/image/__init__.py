"""The names that ``image`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.image import hash_tree as hashed
from consul_docker_host.image import place_image as publish

__all__ = ["hashed", "publish"]
