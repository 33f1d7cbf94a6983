"""Run a command as the user nobody: as_nobody.py GID PATH... -- COMMAND...

Root starts this with `unshare --mount`. Python, the checkout or the tests' engine may be below a directory that only
root can enter. In that namespace, an open directory that has only the given paths takes its place.
"""

import os
import stat
import subprocess
import sys
from pathlib import Path

NOBODY = 65534


def make_reachable(paths):
    handles = {path: os.open(path, os.O_PATH) for path in sorted(paths)}
    for path, handle in handles.items():
        for parent in reversed(path.parents):
            parent.mkdir(exist_ok=True)
            if not parent.stat().st_mode & stat.S_IXOTH:
                subprocess.run(["mount", "--types=tmpfs", "--options=mode=755", "none", parent], check=True)
        if not path.exists():
            source = Path(f"/proc/{os.getpid()}/fd/{handle}")
            if source.is_dir():
                path.mkdir()
            else:
                path.touch()
            subprocess.run(["mount", "--no-canonicalize", "--bind", source, path], check=True)


def main(group, *words):
    assert Path("/proc/self/ns/mnt").readlink() != Path(f"/proc/{os.getppid()}/ns/mnt").readlink(), "use unshare"
    end = words.index("--")
    os.umask(0o022)
    # A path may be a link, as pyenv's to a Python elsewhere, and then both ends must be reachable.
    make_reachable({path for word in words[:end] for path in (Path(word).absolute(), Path(word).resolve())})
    os.setgroups([int(group)])
    os.setgid(NOBODY)
    os.setuid(NOBODY)
    os.execv(words[end + 1], words[end + 1 :])  # noqa: S606


if __name__ == "__main__":
    main(*sys.argv[1:])
