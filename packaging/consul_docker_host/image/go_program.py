"""Read what Go's linker has recorded in a program, as `go version -m` does, without running the program.

https://pkg.go.dev/debug/buildinfo describes the record. Its layout here is that of Go 1.18 and later.
"""

import mmap
import re
from dataclasses import dataclass
from pathlib import Path

# The mark, the size of a pointer, the flag for a record that has its strings inline, and two unused pointers.
HEADER = re.compile(rb"\xff Go buildinf:[\x04\x08]\x02\x00{16}")
# The list of modules stands between two markers of this length.
MARKER_BYTES = 16


@dataclass(frozen=True, slots=True, kw_only=True)
class GoProgram:
    """The version of Go and that of the main module, and the other modules' versions by path; empty if unknown."""

    go_version: str
    version: str
    modules: dict[str, str]


def read_go_program(path: Path) -> GoProgram:
    """Return the record of a program; it is empty for a file that has none."""
    toolchain, listing = _read_record(path)
    version, modules, last = "", dict[str, str](), ""
    for line in listing.splitlines():
        match line.split("\t"):
            case ["mod", _, found, *_]:
                version = found
            case ["dep", last, found, *_]:
                modules[last] = found
            case ["=>", replacement, found, *_]:
                modules.pop(last, None)
                # A directory has no version: it is part of the program's own source.
                if found.startswith("v"):
                    modules[replacement] = found
    release = re.match(r"go(\d[\w.]*)", toolchain)
    return GoProgram(go_version=release[1] if release else "", version=version, modules=modules)


def _read_record(path: Path) -> tuple[str, str]:
    """Return the name of the toolchain and the list of modules."""
    if not path.stat().st_size:
        return "", ""
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        header = HEADER.search(content)
        if header is None:
            return "", ""
        content.seek(header.end())
        toolchain = _read_string(content)
        listing = _read_string(content)[MARKER_BYTES:-MARKER_BYTES]
    return toolchain.decode(errors="replace"), listing.decode(errors="replace")


def _read_string(content: mmap.mmap) -> bytes:
    """Read a length, which has seven bits in each of its bytes, and then so many bytes."""
    length = 0
    for shift in range(0, 28, 7):
        byte = int.from_bytes(content.read(1))
        length |= (byte & 0x7F) << shift
        if byte < 0x80:
            return content.read(length)
    return b""
