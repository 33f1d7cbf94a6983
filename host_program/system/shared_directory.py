"""Read and write files in directories that may belong to another user, such as Consul's or node_exporter's.

Another user can point a symlink in such a directory anywhere. So none is followed to write a file, whose temporary name
is unpredictable. To read one, a link is followed only to what its owner may read as well: root would otherwise hand on
the secrets of others.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Callable
from typing import BinaryIO

from host_program.system.files import relabel, write_atomically
from host_program.system.output import Failure

# The kernel's own limit: https://man7.org/linux/man-pages/man7/path_resolution.7.html
LINK_LIMIT = 40
# To pass through a directory, a user needs no right to list it.
FOLDER = os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
READ, SEARCH = 4, 1
# Accepts a symlink, or raises, by its own status, that of its directory, and its path.
Rule = Callable[[os.stat_result, os.stat_result, str], None]


class ForeignLinkError(PermissionError):
    """A link of another user leads to a file that this user may not read."""

    def __init__(self, path: str, user: int) -> None:
        super().__init__(errno.EACCES, os.strerror(errno.EACCES), path)
        self.user = _name_of(user)


def open_file(path: str) -> BinaryIO:
    """Open a regular file to read it; raise OSError if it is none, and ForeignLinkError if it must not be read."""
    owners: set[int] = set()

    def note(link: os.stat_result, _folder: os.stat_result, _place: str) -> None:
        owners.add(link.st_uid)

    try:
        folder, name, _ = _open_folder(path, note)
    except Failure:
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path) from None
    try:
        # Opening a pipe waits for its other end, unless the call says otherwise.
        flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC
        handle = os.open(name, flags, dir_fd=folder)
    finally:
        os.close(folder)
    try:
        if not stat.S_ISREG(os.fstat(handle).st_mode):
            raise IsADirectoryError(errno.EISDIR, "is not a file", path)
        real = os.readlink(f"/proc/self/fd/{handle}") if owners else ""
        for owner in owners - {0, os.geteuid()}:
            if not _may_read(owner, real):
                raise ForeignLinkError(path, owner)
    except OSError:
        os.close(handle)
        raise
    return open(handle, "rb")


def _may_read(user: int, path: str) -> bool:
    """Return whether a user may read a file, by the modes of the file and of the directories above it."""
    import pwd  # noqa: PLC0415 - only a link of another user needs it

    groups: set[int] = set()
    with contextlib.suppress(KeyError):
        entry = pwd.getpwuid(user)
        groups = set(os.getgrouplist(entry.pw_name, entry.pw_gid))

    def allows(place: str, right: int) -> bool:
        status = os.stat(place)
        shift = 6 if status.st_uid == user else 3 if status.st_gid in groups else 0
        return bool(status.st_mode >> shift & right)

    folder, is_allowed = path, allows(path, READ)
    while is_allowed and folder != "/":
        folder = os.path.dirname(folder)
        is_allowed = allows(folder, SEARCH)
    return is_allowed


def _name_of(user: int) -> str:
    import pwd  # noqa: PLC0415

    try:
        return pwd.getpwuid(user).pw_name
    except KeyError:
        return str(user)


def replace(path: str, content: bytes) -> bool:
    """Replace the file's content atomically and return whether it changed.

    The file keeps its mode and owner; a new one is 0644. A link is followed only if only this user and root can change
    it. Raise Failure and leave the file unchanged if it cannot be written.
    """
    try:
        folder, name, directory = _open_folder(path, _refuse_foreign)
        try:
            return _replace(folder, name, directory, content)
        finally:
            os.close(folder)
    except OSError as error:
        raise Failure(f"{path} cannot be written and is unchanged: {error.strerror}") from None


def _open_folder(path: str, rule: Rule) -> tuple[int, str, str]:
    """Open the file's directory; return it with the file's name and the directory's path.

    Each directory is opened relative to the previous one, so that nobody can exchange one meanwhile.
    """
    parts = os.path.abspath(path).split("/")[:0:-1]
    here, directory, links = os.open("/", FOLDER), "", 0
    try:
        while True:
            name = parts.pop()
            link = _read_link(here, name)
            if link is not None:
                target, status = link
                rule(status, os.fstat(here), f"{directory}/{name}")
                links += 1
                if links > LINK_LIMIT:
                    raise Failure(f"{path} is a loop of symlinks")
                parts += [part for part in target.split("/")[::-1] if part not in {"", "."}]
                if target.startswith("/"):
                    os.close(here)
                    here, directory = os.open("/", FOLDER), ""
                if not parts:
                    raise Failure(f"{path} leads to a directory")
                continue
            if not parts:
                if links and _status(here, name) is None:
                    raise Failure(f"{path} is a dangling symlink")
                return here, name, directory
            below = os.open(name, FOLDER, dir_fd=here)
            os.close(here)
            here, directory = below, f"{directory}/{name}"
    except BaseException:
        os.close(here)
        raise


def _read_link(folder: int, name: str) -> tuple[str, os.stat_result] | None:
    """Return a link's target and status, both of the same link; None if it is not one."""
    try:
        link = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
    except OSError:
        return None
    try:
        status = os.fstat(link)
        return (os.readlink("", dir_fd=link), status) if stat.S_ISLNK(status.st_mode) else None
    finally:
        os.close(link)


def _refuse_foreign(_link: os.stat_result, folder: os.stat_result, place: str) -> None:
    if folder.st_uid not in {0, os.geteuid()} or folder.st_mode & 0o022:
        raise Failure(f"{place} is a symlink in a directory that others can write to; it is not followed")


def _status(folder: int, name: str) -> os.stat_result | None:
    try:
        return os.lstat(name, dir_fd=folder)
    except FileNotFoundError:
        return None


def _replace(folder: int, name: str, directory: str, content: bytes) -> bool:
    status = _status(folder, name)
    kept = status if status is not None and stat.S_ISREG(status.st_mode) else None
    if kept is not None and _read(folder, name, len(content)) == content:
        return False

    def prepare(handle: int, beside: str) -> None:
        if kept is not None:
            os.fchown(handle, kept.st_uid, kept.st_gid)
        os.fchmod(handle, kept.st_mode & 0o777 if kept is not None else 0o644)
        relabel(f"{directory}/{beside}")

    write_atomically(name, content, prepare, dir_fd=folder)
    return True


def _read(folder: int, name: str, size: int) -> bytes | None:
    """Return at most ``size`` + 1 bytes of the content; None if it cannot be read."""
    try:
        handle = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=folder)
        with os.fdopen(handle, "rb") as file:
            return file.read(size + 1)
    except OSError:
        return None
