"""Prepare the cgroups of a container in which a Docker engine is to run, as in a job of GitLab.

Under cgroup v2 only the machine's root cgroup may have both processes and children with controllers. A container's
processes are in a cgroup that merely looks like the root. runc makes the cgroups below it threaded, and systemd does
not boot in those: https://docs.kernel.org/admin-guide/cgroup-v2.html#no-internal-process-constraint
"""

import contextlib
import errno
import os
import time
from pathlib import Path

from consul_docker_host.core.errors import BuildError

TREE = Path("/sys/fs/cgroup")
MEMBERSHIP = Path("/proc/self/cgroup")
CHILD = "job"
MOVE_SECONDS = 10.0


def is_in_container_root(tree: Path = TREE, membership: Path = MEMBERSHIP) -> bool:
    """Return whether ``tree`` is the root of a cgroup namespace other than the machine's, and has this process."""
    # Every cgroup of v2 has this file, except the machine's root.
    if not (tree / "cgroup.type").exists():
        return False
    is_at_root = "0::/" in membership.read_text().splitlines()
    return is_at_root and str(os.getpid()) in _words(tree / "cgroup.procs")


def allow_nested_containers(tree: Path = TREE, membership: Path = MEMBERSHIP) -> None:
    """Move the processes of a container's root cgroup into a child, and enable its controllers; else do nothing."""
    if not is_in_container_root(tree, membership):
        return
    deadline = time.monotonic() + MOVE_SECONDS
    try:
        (tree / CHILD).mkdir(exist_ok=True)
        while not _delegate(tree):
            if time.monotonic() > deadline:
                raise OSError(errno.EBUSY, "processes remain in it")
            time.sleep(0.05)
    except OSError as error:
        raise BuildError(
            f"{tree}: this container's cgroup cannot be prepared for a Docker engine: {error.strerror}",
            hint="start a new container with `docker run --privileged`; a runner of GitLab needs privileged = true",
        ) from error


def _delegate(tree: Path) -> bool:
    """Move the processes and enable the controllers; return False if a process was started in between."""
    for pid in _words(tree / "cgroup.procs"):
        with contextlib.suppress(ProcessLookupError):
            (tree / CHILD / "cgroup.procs").write_text(pid, encoding="ascii")
    # In one write: a threaded controller alone would be accepted beside processes, and make the cgroup threaded.
    controllers = " ".join(f"+{name}" for name in _words(tree / "cgroup.controllers"))
    try:
        (tree / "cgroup.subtree_control").write_text(controllers, encoding="ascii")
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return False
    return True


def _words(path: Path) -> list[str]:
    return path.read_text(encoding="ascii").split()
