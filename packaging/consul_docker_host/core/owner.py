"""Give the files that a task wrote under sudo back to the user."""

import contextlib
import os
import stat
from pathlib import Path


def give(top: Path, user: int, group: int, *, without: tuple[str, ...] = ()) -> None:
    """Change the owner of root's files in a directory, except below directories whose names begin with ``without``.

    No symbolic link is followed. A file with a second hard link stays root's, because that link may be anywhere.
    """
    if top.is_symlink() or not top.is_dir():
        return
    for _, folders, names, parent in os.fwalk(top):
        folders[:] = [name for name in folders if not name.startswith(without)]
        for name in (".", *names):
            with contextlib.suppress(OSError):  # removed meanwhile, or a file system without owners
                status = os.stat(name, dir_fd=parent, follow_symlinks=False)
                if status.st_uid == 0 and (stat.S_ISDIR(status.st_mode) or status.st_nlink == 1):
                    os.chown(name, user, group, dir_fd=parent, follow_symlinks=False)
