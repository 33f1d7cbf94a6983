"""The module of 0.1.0 that is now ``core.workspace``."""

from __future__ import annotations

import fcntl
import time
from collections.abc import Callable
from typing import IO

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import (
    BESIDE,
    LOCK_SECONDS,
    PROJECT,
    ROOT,
    Workspace,
    cache_folder,
    cache_path,
    content_key,
    copy_entry,
    only_one,
    replacing,
    write_text,
)

__all__ = [
    "BESIDE", "LOCK_SECONDS", "PROJECT", "ROOT", "Workspace", "cache_folder", "cache_path", "content_key", "copy_entry",
    "only_one", "replacing", "wait_for_lock", "write_text",
]  # fmt: skip


def wait_for_lock(
    lock: IO[str] | int,
    how: int,
    reason: str,
    *,
    seconds: float = LOCK_SECONDS,
    busy: Callable[[], None] = lambda: None,
) -> None:
    """Lock an open file, or raise BuildError after ``seconds``; call ``busy`` once if the lock is not free."""
    deadline, is_reported = time.monotonic() + seconds, False
    while True:
        try:
            fcntl.flock(lock, how | fcntl.LOCK_NB)
        except BlockingIOError:
            if time.monotonic() > deadline:
                raise BuildError(reason) from None
            if not is_reported:
                busy()
            is_reported = True
            time.sleep(0.05)
        else:
            return
