"""Read the content of a package's file, which stays on the disk if it is a file of the user's project."""

import hashlib
import io
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

type Content = bytes | Path

CHUNK = 4 << 20
# `find_lines` finds a match of up to this length wherever it begins.
OVERLAP = 8 << 10


def open_content(content: Content) -> io.BufferedIOBase:
    """Return a stream of the content."""
    return content.open("rb") if isinstance(content, Path) else io.BytesIO(content)


def read_content(content: Content, limit: int = -1) -> bytes:
    """Return the content, or its first bytes."""
    with open_content(content) as file:
        return file.read(limit)


def write_content(content: Content, path: Path) -> None:
    """Write the content into a file."""
    with open_content(content) as source, path.open("wb") as file:
        shutil.copyfileobj(source, file)


def measure(content: Content) -> tuple[int, str]:
    """Return the size and the SHA-256."""
    with open_content(content) as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
        return file.seek(0, io.SEEK_END), digest


def find_lines(content: Content, pattern: re.Pattern[bytes]) -> Iterator[int]:
    """Yield the number of the line in which each match begins."""
    with open_content(content) as file:
        window, start, line = file.read(CHUNK), 0, 1
        while window:
            more = file.read(CHUNK)
            end = len(window) - OVERLAP if more else len(window)
            starts = (match.start() for match in pattern.finditer(window, start))
            yield from (line + window.count(b"\n", 0, at) for at in starts if at < end)
            # The next window begins a byte early, so that a pattern does not take it for the beginning of the file.
            line += window.count(b"\n", 0, end - 1)
            window, start = more and window[end - 1 :] + more, 1
