"""Read the symlinks, submodules and sparse files of a checkout from git's index.

Git itself may not be installed, and it refuses a checkout of another user. The index has a stable format:
https://git-scm.com/docs/gitformat-index
"""

import functools
import hashlib
import os
import re
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

SYMLINK, SUBMODULE = 0o120000, 0o160000
HEADER = struct.Struct(">4sII")
# The offsets of two fields in an entry.
MODE_AT, DIGEST_AT = 24, 40
# Bits in the first byte of an entry's flags, and of its extended flags.
EXTENDED = SKIP_WORKTREE = 0x40
SHA256 = re.compile(rb"(?im)^\s*objectformat\s*=\s*sha256")
SUBMODULE_PATH = re.compile(rb'(?m)^\s*path\s*=\s*"?(.+?)/?"?\s*$')


class Entry(NamedTuple):
    """A path below the checkout's root; ``is_sparse``: a sparse checkout leaves out this file or directory."""

    name: str
    mode: int
    digest: bytes = b""
    is_sparse: bool = False

    def has_content(self, content: bytes) -> bool:
        """Return whether git has this content for the entry."""
        algorithm = "sha1" if len(self.digest) == 20 else "sha256"
        blob = b"blob %d\0%b" % (len(content), content)
        return hashlib.new(algorithm, blob, usedforsecurity=False).digest() == self.digest


def find_root(path: Path, marker: str = ".git") -> Path | None:
    """Return the nearest directory at or above an absolute path that has the marker file."""
    return next((each for each in (path, *path.parents) if os.path.lexists(each / marker)), None)


def special_entries(root: Path) -> tuple[Entry, ...]:
    """Return all but the ordinary files. Without a readable index, as in an archive, return those of .gitmodules."""
    try:
        directory = _git_directory(root)
        status = (directory / "index").stat()
        return _read_index(directory, (status.st_ino, status.st_mtime_ns, status.st_size))
    except OSError, ValueError, IndexError, struct.error:
        paths = SUBMODULE_PATH.findall(_read_optional(root / ".gitmodules"))
        return tuple(Entry(os.fsdecode(path), SUBMODULE) for path in paths)


def _git_directory(root: Path) -> Path:
    """Return .git, or the directory that it names in a submodule or a linked worktree."""
    path = root / ".git"
    return path if path.is_dir() else root / os.fsdecode(path.read_bytes().removeprefix(b"gitdir:").strip())


def _read_optional(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError:
        return b""


@functools.cache
def _read_index(directory: Path, _stamp: tuple[int, ...]) -> tuple[Entry, ...]:
    """Read an index once for each ``_stamp``, because a build lists its directories several times."""
    common = directory / os.fsdecode(_read_optional(directory / "commondir").strip())
    digest_size = 32 if SHA256.search(_read_optional(common / "config")) else 20
    # `git update-index --skip-worktree` sets the same bit, and the user may then delete the file.
    has_patterns = (directory / "info/sparse-checkout").exists()
    return tuple(_parse((directory / "index").read_bytes(), digest_size, has_patterns=has_patterns))


def _parse(data: bytes, digest_size: int, *, has_patterns: bool) -> Iterator[Entry]:
    signature, version, count = HEADER.unpack_from(data)
    if signature != b"DIRC" or version not in {2, 3, 4}:
        raise ValueError("unknown format of the index")
    start, name = HEADER.size, b""
    for _ in range(count):
        flags_at = start + DIGEST_AT + digest_size
        is_extended = data[flags_at] & EXTENDED
        name_at = flags_at + (4 if is_extended else 2)
        if version == 4:
            name, following = _compressed_name(data, name_at, name)
        else:
            end = data.index(0, name_at)
            name = data[name_at:end]
            following = end + 8 - (end - start) % 8
        mode = int.from_bytes(data[start + MODE_AT : start + MODE_AT + 4])
        is_sparse = bool(has_patterns and is_extended and data[flags_at + 2] & SKIP_WORKTREE)
        # A split index has entries without a name.
        if name and (is_sparse or mode in {SYMLINK, SUBMODULE}):
            yield Entry(os.fsdecode(name).rstrip("/"), mode, data[start + DIGEST_AT : flags_at], is_sparse)
        start = following


def _compressed_name(data: bytes, at: int, previous: bytes) -> tuple[bytes, int]:
    """Return a name of version 4, which replaces the last bytes of the previous one, and the next entry's offset."""
    replaced = data[at] & 0x7F
    while data[at] & 0x80:
        at += 1
        replaced = (replaced + 1) << 7 | data[at] & 0x7F
    end = data.index(0, at + 1)
    return previous[: len(previous) - replaced] + data[at + 1 : end], end + 1
