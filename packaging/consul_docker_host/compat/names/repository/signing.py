"""The names that ``repository.signing`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.repository.signing import verify_signature as verify

__all__ = ["NEW_KEY_HINT", "verify"]

NEW_KEY_HINT = f"./inv repo.key --folder DIR makes a key; then name DIR/{KEY_NAME}"
