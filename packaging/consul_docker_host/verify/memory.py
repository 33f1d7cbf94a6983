"""What validators have accepted, by the key of its content: it is not validated again."""

import contextlib
from collections.abc import Iterable

from consul_docker_host.core.workspace import cache_folder, cache_path


def was_accepted(key: str) -> bool:
    """Return whether a validator has accepted the content before."""
    return cache_path("verified", key).exists()


def remember(keys: Iterable[str]) -> None:
    """Record what a validator has accepted; without a writable cache it is validated again the next time."""
    with contextlib.suppress(OSError):
        for key in keys:
            (cache_folder("verified") / key).touch()
