"""The names that ``image.existing`` had in 0.1.0."""

from __future__ import annotations

from consul_docker_host.image.foreign import (
    ENTER,
    LINUX_TYPES,
    LOOP_CONTROL,
    LOOP_HINT,
    Disk,
    Place,
    check_system,
    copy_disk,
    find_root,
    number_of,
    put_back,
    within,
)
from consul_docker_host.image.foreign import extract_root as take_out
from consul_docker_host.image.foreign import open_root as opened

__all__ = [
    "ENTER",
    "LINUX_TYPES",
    "LOOP_CONTROL",
    "LOOP_HINT",
    "Disk",
    "Place",
    "check_system",
    "copy_disk",
    "find_root",
    "number_of",
    "opened",
    "put_back",
    "take_out",
    "within",
]
