"""Read and write files: a file has its old or its new content, and keeps its mode, owner and label."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import glob
import io
import os
import stat
from collections.abc import Callable, Iterator
from typing import BinaryIO, Protocol

from host_program.system.output import Failure
from host_program.system.process import have, run, wait_until

# No file that is read has more bytes, so that a huge one costs neither memory nor time.
LIMIT = 16 * 1024 * 1024
# Part of the names that maintainer scripts remove as leftovers of an interrupted step.
SUFFIX = ".consul-docker-host-"

LOCK_SECONDS = 20


class Prefixed(Protocol):
    """A host whose paths may have a prefix, as in tests and in images under construction."""

    @property
    def root(self) -> str:
        """The prefix; empty on a running host."""

    def path(self, place: str) -> str:
        """Return the path with the prefix."""


@contextlib.contextmanager
def locked(path: str) -> Iterator[None]:
    """Hold a lock that shell scripts take with flock(1).

    The block also runs without it, after LOCK_SECONDS or if the file cannot be made: a boot must not stop here.
    """
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):
            os.makedirs(os.path.dirname(path), exist_ok=True)
            handle = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
            stack.callback(os.close, handle)
            # Whoever can open a lock can hold it, and the first release left locks that everybody can open.
            os.fchmod(handle, 0o600)
            wait_until(lambda: _try_lock(handle), LOCK_SECONDS, 0.02)
        yield


def _try_lock(handle: int) -> bool:
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def read_text(path: str, limit: int = LIMIT) -> str:
    """Return a file's text, with undecodable bytes as surrogates; empty if the file is missing or unreadable."""
    try:
        with io.TextIOWrapper(open_regular(path), encoding="utf-8", errors="surrogateescape", newline="") as file:
            return file.read(limit)
    except OSError:
        return ""


def read_bytes(path: str) -> bytes | None:
    """Return a file's content; None if the file is missing, unreadable or too large."""
    try:
        with open_regular(path) as file:
            content = file.read(LIMIT + 1)
            return content if len(content) <= LIMIT else None
    except OSError:
        return None


def matching(host: Prefixed, *patterns: str) -> list[str]:
    """Return the paths that match the patterns, without the host's prefix; those of each pattern are sorted."""
    prefix = glob.escape(host.root)
    return [path[len(host.root) :] for pattern in patterns for path in sorted(glob.glob(prefix + pattern))]


def read_texts(host: Prefixed, *patterns: str) -> Iterator[str]:
    """Yield the text of each regular file that matches a pattern; that of any other file is empty."""
    for path in matching(host, *patterns):
        yield (read_bytes(host.path(path)) or b"").decode("utf-8", "replace")


def open_regular(path: str) -> BinaryIO:
    """Open a regular file; raise OSError for anything else, because reading a pipe or a device would never end."""
    # Opening a pipe waits for its other end, unless the call says otherwise.
    file = open(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC), "rb")  # noqa: SIM115
    if stat.S_ISREG(os.fstat(file.fileno()).st_mode):
        return file
    file.close()
    raise OSError(0, "is not a file", path)


def replace_file(path: str, content: bytes, *, mode: int | None = None, name: str = "") -> bool:
    """Replace the file's content atomically and return whether it changed.

    The file keeps its mode, owner, ACL and SELinux label, unless ``mode`` is given; a new one is 0644. A link is
    followed. Raise Failure and leave the file unchanged if it cannot be written; the message names it ``name``.
    """
    name = name or path
    target = os.path.realpath(path)
    if os.path.islink(path) and not os.path.isdir(os.path.dirname(target)):
        raise Failure(f"{name} is a dangling symlink")
    if read_bytes(target) == content:
        return False
    try:
        _replace(target, content, mode)
    except OSError as error:
        raise Failure(f"{name} cannot be written and is unchanged: {error.strerror}") from None
    return True


def write_private(
    path: str, content: bytes, *, group: int, mode: int = 0o640, folder: str = "", is_synced: bool = False
) -> bool:
    """Write a file that only root and one group can read, atomically, and return whether it changed.

    The new file is written in ``folder`` if another program reads all files beside ``path``. With ``is_synced`` it is
    flushed to the disk first, so that it survives a power failure. On failure raise OSError and keep the file.
    """
    if read_bytes(path) == content and os.stat(path).st_mode & 0o7777 == mode:
        return False

    def prepare(handle: int, beside: str) -> None:
        give_to_group(beside, group)
        os.fchmod(handle, mode)

    write_atomically(path, content, prepare, folder=folder, is_synced=is_synced)
    return True


def write_atomically(
    path: str,
    content: bytes,
    prepare: Callable[[int, str], None],
    *,
    folder: str = "",
    dir_fd: int | None = None,
    is_synced: bool = True,
) -> None:
    """Write a private temporary file and rename it to ``path``; on failure raise OSError and leave nothing behind.

    ``prepare`` gets its descriptor and its path, and gives it owner and mode. It is made in ``folder``, or else beside
    ``path``, with a name that no other user can predict. With ``dir_fd`` both paths are relative to that directory.
    """
    beside = os.path.join(folder or os.path.dirname(path), f"{os.path.basename(path)}{SUFFIX}{os.urandom(8).hex()}")
    handle = os.open(beside, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600, dir_fd=dir_fd)
    try:
        with open(handle, "wb") as file:
            prepare(handle, beside)
            file.write(content)
            file.flush()
            if is_synced:
                os.fsync(handle)
        os.replace(beside, path, src_dir_fd=dir_fd, dst_dir_fd=dir_fd)
    except BaseException:
        with contextlib.suppress(OSError):
            os.unlink(beside, dir_fd=dir_fd)
        raise


def relabel(path: str) -> None:
    """Give a file the SELinux label that the policy has for its path."""
    if have("restorecon"):
        run("restorecon", path)


def give_to_group(path: str, group: int) -> None:
    """Change a file's group (-1: do not); if that is not permitted, the file keeps its group."""
    with contextlib.suppress(OSError):
        if group not in {-1, os.lstat(path).st_gid}:
            os.chown(path, -1, group, follow_symlinks=False)


def _replace(target: str, content: bytes, mode: int | None) -> None:
    def prepare(_handle: int, beside: str) -> None:
        _copy_attributes(target, beside, mode)
        relabel(beside)

    try:
        write_atomically(target, content, prepare)
    except OSError as error:
        # A file that is a mount point, as in containers, cannot be replaced, only written.
        if error.errno != errno.EBUSY or not _is_mount(target):
            raise
        _write_in_place(target, content)


def _copy_attributes(source: str, target: str, mode: int | None) -> None:
    try:
        kept = os.stat(source)
    except FileNotFoundError:
        os.chmod(target, 0o644 if mode is None else mode)
        return
    import shutil  # noqa: PLC0415 - a boot writes only new files, and this import takes long

    os.chown(target, kept.st_uid, kept.st_gid)
    shutil.copystat(source, target)
    if mode is not None:
        os.chmod(target, mode)


def _is_mount(path: str) -> bool:
    # os.path.ismount compares devices, so it does not recognise a file that is mounted from the same device.
    place = path.replace("\\", r"\134").replace(" ", r"\040").replace("\t", r"\011").replace("\n", r"\012")
    return any(line.split(" ")[4] == place for line in read_text("/proc/self/mountinfo").splitlines())


def _write_in_place(target: str, content: bytes) -> None:
    with open(target, "r+b") as file:
        before = file.read()
        space = os.fstatvfs(file.fileno())
        if len(content) - len(before) > space.f_bavail * space.f_frsize:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        try:
            _overwrite(file.fileno(), content)
        except OSError:
            _overwrite(file.fileno(), before)
            raise


def _overwrite(handle: int, content: bytes) -> None:
    # The file is overwritten before it is truncated, so that its own blocks are reused on a full disk.
    written = 0
    while written < len(content):
        written += os.pwrite(handle, content[written:], written)
    os.ftruncate(handle, len(content))
    os.fsync(handle)


def sync(path: str) -> None:
    """Write a file, or a directory's entries, to the disk."""
    handle = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
