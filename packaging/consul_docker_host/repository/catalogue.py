"""Remember each package file between runs by name, size and time stamp, so that only new files are read.

The catalogue is only a cache. The directories determine what the repository contains; without a catalogue every file is
read again.
"""

import json
import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.workspace import write_text

CONSUL = ("consul", "consul-enterprise")
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9+._-]*")
VERSION = re.compile(r"[A-Za-z0-9][A-Za-z0-9.+:~^_-]*")
ARCHITECTURE = re.compile(r"[a-z0-9][a-z0-9_-]*")
FORM = 1  # the version of the file's format; any other is not read
type Reader = Callable[[Path, str], Item]


@dataclass(frozen=True, slots=True)
class Item:
    """One package: its path below the archive's directory, the SHA-256 of the file and of its content before signing.

    ``texts`` are its entries in the indices, written by the reader of its format.
    """

    name: str
    version: str
    architecture: str
    path: str
    size: int
    sha256: str
    unsigned: str
    texts: tuple[str, ...]

    @property
    def file(self) -> str:
        """The name of its file."""
        return self.path.rpartition("/")[2]


def is_consul(item: Item) -> bool:
    """Return whether a package has the name of HashiCorp's Consul."""
    return item.name in CONSUL


def find_name_fault(name: str, version: str, architecture: str) -> str:
    """Return which of these cannot be part of a file's path and of an index; empty if all of them can.

    deb-control(5) and rpm's own checks are stricter, but the file may come from anybody.
    """
    parts = ((NAME, "name", name), (VERSION, "version", version), (ARCHITECTURE, "architecture", architecture))
    return next((f"has the {part} {value!r}" for pattern, part, value in parts if not pattern.fullmatch(value)), "")


class Catalogue:
    """The remembered items of one format and channel; an unreadable file counts as empty."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self._used: dict[str, list[Any]] = {}
        try:
            state = json.loads(file.read_text())
            self._remembered: dict[str, list[Any]] = dict(state["items"]) if state["form"] == FORM else {}
        except OSError, ValueError, KeyError, TypeError:
            self._remembered = {}

    def item(self, file: Path | str, path: str, read: Reader) -> Item:
        """Return the item of ``file``, whose path below the archive's directory is ``path``."""
        status = os.stat(file)  # noqa: PTH116 - thousands of times
        mark = [status.st_size, status.st_mtime_ns]
        entry = self._remembered.get(path)
        if entry is None or entry[:2] != mark:
            item = read(Path(file), path)
            entry = [*mark, item.name, item.version, item.architecture, item.sha256, item.unsigned, list(item.texts)]
        self._used[path] = entry
        size, _, name, version, architecture, sha256, unsigned, texts = entry
        return Item(name, version, architecture, path, size, sha256, unsigned, tuple(texts))

    def save(self) -> None:
        """Write the items that were used, if they differ from the remembered ones."""
        if self._used != self._remembered:
            write_text(self.file, json.dumps({"form": FORM, "items": self._used}, separators=(",", ":")))
