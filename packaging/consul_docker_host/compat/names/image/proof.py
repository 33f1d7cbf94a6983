"""The names that ``image.proof`` had in 0.2.0 and before."""

from __future__ import annotations

from consul_docker_host.core.errors import BuildError
from consul_docker_host.image.boot_test import missing_emulator
from consul_docker_host.image.boot_test import run_boot_test as prove

__all__ = ["check_emulator", "prove"]


def check_emulator(architecture: str) -> None:
    """Raise BuildError if this machine cannot boot an image of this architecture."""
    if names := sorted(missing_emulator(architecture)):
        hint = f"apt-get install {' '.join(names)}, or use --no-proof and test the image yourself"
        raise BuildError(f"not installed: {', '.join(names)}", hint=hint)
