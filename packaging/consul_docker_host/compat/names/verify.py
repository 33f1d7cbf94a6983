"""What the module ``verify`` of 0.1.0 had; calls/verify.py has its function ``packages``."""

from __future__ import annotations

from pathlib import Path

from consul_docker_host.backends import choose_backend
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import project_settings
from consul_docker_host.verify import packages
from consul_docker_host.verify.packages import LINTIAN_ARGUMENTS, shellcheck

__all__ = ["JUDGE_TIMEOUT", "LINTIAN_ARGUMENTS", "judge_command", "shellcheck", "verify"]

JUDGE_TIMEOUT = packages.VALIDATOR_TIMEOUT
judge_command = packages.validator_command


def verify(work: Workspace, *, settings: Path | None) -> None:
    """Run every validator, also on both backends' packages; raise BuildError if one is missing or refuses."""
    chosen = project_settings(work, *([settings] if settings else []))
    packages.verify(work, chosen, builders={name: choose_backend(name).backend.build for name in ("nfpm", "fpm")})
