"""Measure how full a file system is."""

from __future__ import annotations

import os
from typing import NamedTuple

_MIB, _GIB = 2**20, 2**30


class Disk(NamedTuple):
    """A file system. Its bytes are without the reserve for root, which Consul and most containers cannot use."""

    device: int
    size: int
    free: int
    inodes: int
    free_inodes: int

    @property
    def lacks_space(self) -> bool:
        """Whether less than a tenth is free. A huge disk needs only 10 GiB, and a tiny one up to a quarter."""
        tenth = min(self.size // 10, 10 * _GIB)
        quarter = min(self.size // 4, 512 * _MIB)
        return self.free < max(tenth, quarter)

    @property
    def lacks_inodes(self) -> bool:
        """Whether few more files can be created; btrfs has no such limit, and reports 0 inodes."""
        return self.free_inodes < min(self.inodes // 20, 100_000)


def measure(path: str) -> Disk | None:
    """Return the file system of a path; None if the path is missing, or the size is unknown."""
    try:
        device = os.stat(path).st_dev
        found = os.statvfs(path)
    except OSError:
        return None
    free = found.f_bavail * found.f_frsize
    size = (found.f_blocks - found.f_bfree) * found.f_frsize + free
    return Disk(device, size, free, found.f_files, found.f_favail) if size else None


def mount_point(path: str) -> str:
    """Return where the file system of a path is mounted."""
    path = os.path.realpath(path)
    while not os.path.ismount(path):
        path = os.path.dirname(path)
    return path


def in_units(size: int) -> str:
    """Return a number of bytes for a message."""
    return f"{size / _GIB:.1f} GiB" if size >= _GIB else f"{size // _MIB} MiB"
