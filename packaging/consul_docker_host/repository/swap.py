"""Build a new directory from hard links to an old one's files, and replace the old one atomically."""

import ctypes
import errno
import filecmp
import os
import shutil
from pathlib import Path

from consul_docker_host.core.content import Content, write_content

AT_FDCWD = -100
RENAME_EXCHANGE = 2
# The beginnings of the names of files that clients read first, and that name all others by their hashes.
SIGNED = ("InRelease", "Release", "repomd.xml")
# EXDEV and EBUSY mean that another file system is mounted there.
NO_EXCHANGE = frozenset({errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP, errno.EXDEV, errno.EBUSY})


def replace_folder(new: Path, path: Path) -> None:
    """Exchange the directory ``new`` and the one at ``path`` atomically; the old one is at ``new`` afterwards.

    A symbolic link would do as well, but rsync, tar and bind mounts sometimes copy the link and sometimes follow it.
    Where the file system cannot exchange them, as an overlay or a bind mount, the files are renewed one by one.
    """
    if not path.exists():
        new.rename(path)
        return
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.renameat2(AT_FDCWD, os.fsencode(new), AT_FDCWD, os.fsencode(path), RENAME_EXCHANGE) == 0:
        return
    code = ctypes.get_errno()
    if code not in NO_EXCHANGE:
        raise OSError(code, os.strerror(code), str(path))
    renew_folder(new, path)


def renew_folder(new: Path, path: Path) -> None:
    """Bring ``new``'s files to ``path`` in an order that never shows a client an index without its files.

    Packages come first, then the signed files that name them; what is no longer there is removed last.
    """
    names = {file.relative_to(new) for file in new.rglob("*") if file.is_file()}
    for name in sorted(names, key=lambda name: (name.name.startswith(SIGNED), name)):
        target = path / name
        _create_directories(target.parent)
        if not (target.is_file() and filecmp.cmp(new / name, target, shallow=False)):
            beside = target.with_name(f".{target.name}.new")
            beside.unlink(missing_ok=True)
            shutil.copy2(new / name, beside)
            beside.replace(target)
    for file in [file for file in path.rglob("*") if file.is_file() and file.relative_to(path) not in names]:
        file.unlink()


def _create_directories(directory: Path) -> None:
    """Create a directory and its parents so that a web server can enter them, whatever the caller's umask."""
    for each in reversed((directory, *directory.parents)):
        if not each.is_dir():
            each.mkdir()
            each.chmod(0o755)


def link_file(source: Path, target: Path) -> None:
    """Link a file that never changes to a second path, and create the directory of that."""
    target.parent.mkdir(parents=True, exist_ok=True)
    _link(source, target)


def _link(source: Path | str, target: Path | str) -> None:
    try:
        os.link(source, target)
    except FileExistsError:
        return
    except OSError:  # the file system has no hard links
        shutil.copy2(source, target)


def link_folder(source: Path, target: Path) -> None:
    """Link every file below ``source`` to the same path below ``target``; a missing ``source`` counts as empty."""
    # Strings instead of Path objects, because there are thousands of files.
    for parent, _, names in os.walk(source):
        folder = os.path.join(target, os.path.relpath(parent, source))  # noqa: PTH118
        os.makedirs(folder, exist_ok=True)  # noqa: PTH103
        for name in names:
            _link(f"{parent}/{name}", f"{folder}/{name}")


def settle(path: Path) -> None:
    """Make a file that another program wrote readable for all, and flush it to the disk."""
    path.chmod(0o644)
    with path.open("rb") as file:
        os.fsync(file.fileno())


def write_bytes(path: Path, content: Content) -> None:
    """Write a new file and flush it to the disk, so that a power cut after the swap leaves no empty files."""
    path.parent.mkdir(parents=True, exist_ok=True)
    # The path may be a hard link to a file that is being served.
    path.unlink(missing_ok=True)
    write_content(content, path)
    settle(path)
