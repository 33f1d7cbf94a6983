"""The names that ``image.base`` had in 0.1.0."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import IO

from consul_docker_host.compat.names.workspace import wait_for_lock
from consul_docker_host.core.report import say
from consul_docker_host.image.bake import SCRIPTS
from consul_docker_host.image.bootstrap import (
    BOOTSTRAP,
    BOOTSTRAP_SECONDS,
    CACHE,
    KEPT,
    base_key,
    base_of,
    bootstrap,
    clear,
    forget_old,
    lock_of,
    mmdebstrap_command,
    unfinished,
)
from consul_docker_host.image.bootstrap import lay_over as laid_over

__all__ = [
    "ANSWERS",
    "BOOTSTRAP",
    "BOOTSTRAP_SECONDS",
    "CACHE",
    "KEPT",
    "LAID_OVER",
    "base_key",
    "base_of",
    "bootstrap",
    "clear",
    "forget_old",
    "laid_over",
    "lock_of",
    "mmdebstrap_command",
    "take",
    "unfinished",
]

ANSWERS = (
    "grub-efi-@arch@ grub2/update_nvram boolean false",
    "grub-efi-@arch@ grub2/force_efi_extra_removable boolean true",
)
LAID_OVER = (SCRIPTS / "overlay.sh").read_text(encoding="utf-8")


def take(lock: IO[str], tree: Path, how: int) -> None:
    """Lock the open lock file of a base, with LOCK_EX or LOCK_SH, and wait for other images if necessary."""
    waiting = partial(say, "waiting for another image of the same base ...")
    wait_for_lock(lock, how, f"{tree}: another image is still using it", seconds=BOOTSTRAP_SECONDS, busy=waiting)
