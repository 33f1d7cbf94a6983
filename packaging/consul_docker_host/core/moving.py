"""Move a finished file into a directory that may be on another file system."""

import errno
import shutil
import stat
from pathlib import Path

from consul_docker_host.core.workspace import replacing


def move_file(source: Path, target: Path) -> Path:
    """Replace ``target`` in one step and return it, also where its directory is a mount point or a symlink to one."""
    try:
        source.replace(target)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        with replacing(target, mode=stat.S_IMODE(source.stat().st_mode)) as beside:
            shutil.copyfile(source, beside)
        source.unlink()
    return target
