"""Read and write the lines of an env file as Compose does. The builder and the deploy use this as well.

https://docs.docker.com/compose/how-tos/environment-variables/variable-interpolation/#env-file-syntax
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

ENTRY = re.compile(
    r"""^[ \t]*(?:export[ \t]+)?(?P<name>[\w.\[\]-]+)[ \t]*[=:][ \t]*"""
    r"""(?:'(?P<single>(?:[^'\\]|\\.)*)'|"(?P<double>(?:[^"\\]|\\.)*)"|(?P<bare>[^\n]*))""",
    re.MULTILINE | re.DOTALL,
)
# Only in braces may a default follow the name.
REFERENCE = re.compile(r"\$\$|\\\$|\$(\{)?([A-Za-z_]\w*)(?(1)(:?[-+])?)", re.ASCII)


class Entry(NamedTuple):
    """A variable and its line. The ``value`` is as written, without quotes; in single quotes it ``is_literal``."""

    line: int
    name: str
    value: str
    is_literal: bool = False

    @property
    def references(self) -> list[str]:
        """The variables without a default that Compose puts into its value."""
        return (
            [] if self.is_literal else [each[2] for each in REFERENCE.finditer(self.value) if each[2] and not each[3]]
        )


def entries(text: str) -> Iterator[Entry]:
    """Yield the variables of a file; what is none is skipped."""
    text = text.removeprefix("\ufeff").replace("\r\n", "\n")
    for match in ENTRY.finditer(text):
        bare = (match["bare"] or "").partition(" #")[0].strip()
        value = match["single"] or match["double"] or bare
        yield Entry(text.count("\n", 0, match.start()) + 1, match["name"], value, match["single"] is not None)


def open_references(text: str, known: Iterable[str] = ()) -> Iterator[Entry]:
    """Yield the entries in whose value Compose takes a $ for a variable that is neither ``known`` nor set above."""
    names = set(known)
    for entry in entries(text):
        if not names.issuperset(entry.references):
            yield entry
        names.add(entry.name)


def as_text(values: Mapping[str, str]) -> str:
    """Return a file from which Compose reads exactly these values, one in each line."""
    return "".join(f"{name}={json.dumps(value, ensure_ascii=False)}\n" for name, value in values.items()).replace(
        "$", "$$"
    )
