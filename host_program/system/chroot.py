"""Recognise a chroot, whose /run, /proc and network may be the build machine's; shell/chroot.sh decides the same."""

from __future__ import annotations

import contextlib
import functools
import os

from host_program.system.files import read_text


def is_chroot(root: str = "") -> bool:
    """Return whether this program runs in a chroot; ``root`` is the host's prefix, below which /run is its own."""
    return not root and _has_other_root()


@functools.cache
def _has_other_root() -> bool:
    if not os.path.exists("/proc/self"):
        return True
    # Neither another user nor a unit with a sandbox may look there.
    with contextlib.suppress(OSError):
        if not os.path.samefile("/proc/1/root", "/"):
            return True
    return os.path.isdir("/run/systemd/system") and read_text("/proc/1/comm") not in {"", "systemd\n"}
