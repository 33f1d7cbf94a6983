"""Change keys in the settings file, and keep its comments, other lines, encoding and line ends."""

from __future__ import annotations

import re
from collections.abc import Mapping

from host_program.settings.parser import BYTE_ORDER_MARK, decode, find_encoding, format_line, parse_line, split_lines


def edit(content: bytes, changes: Mapping[str, str | None]) -> bytes:
    """Return the file with these values, by upper-case key; None removes a key."""
    text = decode(content)
    mark = BYTE_ORDER_MARK if text.startswith(BYTE_ORDER_MARK) else ""
    first_end = re.search(r"\r\n|\r|\n", text)
    end = first_end[0] if first_end else "\n"
    lines = split_lines(text.removeprefix(mark))
    if lines and not lines[-1].endswith(("\r", "\n")):
        lines[-1] += end
    for key, value in changes.items():
        lines = _with_line(lines, key, "" if value is None else format_line(key, value), end)
    return (mark + "".join(lines)).encode(find_encoding(content), "surrogateescape")


def _with_line(lines: list[str], key: str, new: str, end: str) -> list[str]:
    """Put the new line in the place of the key's first line, else below its commented example, else at the end."""
    result = []
    for text in lines:
        line = parse_line(text)
        if line.key != key:
            result.append(text)
        elif new or line.comment:
            words = ("export" if new and line.is_exported else "", new, line.comment)
            result.append(" ".join(filter(None, words)) + end)
            new = ""
    if new:
        examples = [index for index, text in enumerate(result) if re.match(rf"(?i)[ \t]*#[ \t]*{key}[ \t]*=", text)]
        result.insert(examples[-1] + 1 if examples else len(result), new + end)
    return result
