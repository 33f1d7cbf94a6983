"""Find a container's log that takes much of Docker's disk; `docker system df` does not count logs."""

from __future__ import annotations

import contextlib
import glob
import os
from shlex import quote
from typing import NamedTuple

from host_program.settings import Host
from host_program.system import disks, json_files
from host_program.system.output import Failure, shorten

# A log is large from this part of its disk on, and on any disk from this size on.
_LARGE_PART, _LARGE_BYTES = 0.05, 2**30


class Log(NamedTuple):
    """The file in which the driver json-file keeps a container's output."""

    size: int
    path: str
    container: str

    @property
    def text(self) -> str:
        """What a message says of it."""
        return f"the log of the container {self.container} has {disks.in_units(self.size)}"

    @property
    def remedy(self) -> str:
        """How to free the space at once, and for good."""
        return (
            f"empty the log: truncate -s 0 {quote(self.path)}; then limit it with "
            "logging.options.max-size in the Compose file, or with docker run --log-opt max-size=10m"
        )


def find(host: Host, data_root: str) -> Log | None:
    """Return the largest log, if it is large. This reads Docker's files, because a full disk may stop Docker."""
    disk = disks.measure(host.path(data_root)) if data_root else None
    if disk is None:
        return None
    sizes = []
    for each in glob.glob(f"{glob.escape(host.path(data_root))}/containers/*/*-json.log"):
        with contextlib.suppress(OSError):
            sizes.append((os.stat(each).st_size, each.removeprefix(host.root)))
    size, path = max(sizes, default=(0, ""))
    if size < min(disk.size * _LARGE_PART, _LARGE_BYTES):
        return None
    return Log(size, path, _container_name(host, os.path.dirname(path)))


def _container_name(host: Host, directory: str) -> str:
    """Return the name of the container with this directory, or else its short ID."""
    try:
        name = json_files.read_object(host.root, f"{directory}/config.v2.json")["Name"]
    except (Failure, KeyError):
        return os.path.basename(directory)[:12]
    return shorten(str(name).lstrip("/"))
