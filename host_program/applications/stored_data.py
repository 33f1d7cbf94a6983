"""Look at directories of the host for databases, and for files that did not come from the package."""

from __future__ import annotations

import hashlib
import itertools
import os
from collections.abc import Iterator

from host_program.applications import data_files
from host_program.system.files import open_regular


def digest_of(path: str) -> str:
    """Return the SHA-256 of a regular file; empty for anything else."""
    digest = hashlib.sha256()
    try:
        with open_regular(path) as file:
            while part := file.read(1 << 20):
                digest.update(part)
    except OSError:
        return ""
    return digest.hexdigest()


def files_below(path: str) -> Iterator[str]:
    """Yield all that is not a directory below a path, or the path itself if it is a file."""
    if os.path.lexists(path) and not os.path.isdir(path):
        yield path
    for parent, directories, names in os.walk(path):
        links = (name for name in directories if os.path.islink(os.path.join(parent, name)))
        yield from (os.path.join(parent, name) for name in (*names, *links))


def is_up_to_date(copy: str, original: str) -> bool:
    """Return whether a copy has every file and directory of the original, and none in an older version."""
    below = (
        os.path.join(parent, name) for parent, *entries in os.walk(original) for names in entries for name in names
    )
    try:
        return all(
            os.lstat(path).st_mtime_ns <= os.lstat(copy + path.removeprefix(original)).st_mtime_ns
            for path in itertools.chain([original], below)
        )
    except OSError:
        return False


def database_at(path: str) -> str:
    """Return the kind of database that a directory or a file is; empty if it is none."""
    try:
        if os.path.isdir(path):
            return data_files.database_in_directory(os.listdir(path))
        with open_regular(path) as file:
            return data_files.database_in_file(file.read(data_files.HEAD_BYTES))
    except OSError:
        return ""
