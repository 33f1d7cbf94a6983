"""Read JSON files that administrators write, and name the line and the cause of a mistake."""

from __future__ import annotations

import json
import re
from typing import Any

from host_program.system.files import LIMIT, open_regular, read_bytes
from host_program.system.output import Failure


def find_fault(root: str, *places: str, allows_mark: bool = False) -> str:
    """Return the first mistake in the JSON files among these as FILE:LINE: REASON; empty if all of them are valid.

    Empty and unreadable files are skipped. Bytes that are not UTF-8 are accepted, as by programs in Go. Docker accepts
    a byte order mark and UTF-16 (``allows_mark``), and Consul does not.
    """
    for place in places:
        content = read_bytes(f"{root}{place}") if place.endswith(".json") else None
        if not content or not content.strip():
            continue
        encoding = json.detect_encoding(content)
        if encoding != "utf-8" and not allows_mark:
            return f"{place}:1: has a byte order mark or is UTF-16; save it as UTF-8 without a mark"
        try:
            json.loads(content.decode(encoding, "replace"))
        except (ValueError, RecursionError) as error:
            return _describe(place, error)
    return ""


def read_object(root: str, place: str) -> dict[str, Any]:
    """Return the object in a file; raise Failure if there is none, or if writing it again would lose something."""
    try:
        with open_regular(f"{root}{place}") as file:
            content = file.read(LIMIT + 1)
    except OSError as error:
        raise Failure(f"{place} cannot be read: {error.strerror}") from None
    if len(content) > LIMIT:
        raise Failure(f"{place} is larger than {LIMIT // 1024 // 1024} MB; remove what is not a setting")
    try:
        value = _parse(content.decode(json.detect_encoding(content)))
    except (ValueError, RecursionError) as error:
        raise Failure(f"{_describe(place, error)}; fix it first") from None
    if not isinstance(value, dict):
        raise Failure(f"{place}:1: is not a JSON object; fix it first")
    return value


def _parse(text: str) -> Any:
    def number(word: str) -> float:
        # Python reads NaN and Infinity, and makes the latter of 1e999.
        if not abs(float(word)) < float("inf"):
            raise json.JSONDecodeError(f"{word} is not a JSON number", text, text.find(word))
        return float(word)

    def unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        values: dict[str, Any] = {}
        for key, value in pairs:
            if key in values:
                raise json.JSONDecodeError(f'"{key}" is set twice', text, max(text.rfind(f'"{key}"'), 0))
            values[key] = value
        return values

    return json.loads(text, parse_float=number, parse_constant=number, object_pairs_hook=unique)


def _describe(place: str, error: Exception) -> str:
    if isinstance(error, UnicodeDecodeError):
        line = error.object[: error.start].count(b"\n") + 1
        return f"{place}:{line}: is not valid {error.encoding.upper()}"
    if not isinstance(error, json.JSONDecodeError):
        return f"{place}: {'is nested too deeply' if isinstance(error, RecursionError) else error}"
    before, rest = error.doc[: error.pos].rstrip(), error.doc[error.pos :]
    if not before and not rest:
        return f"{place}:1: is empty, where {{}} is expected"
    if rest.startswith(("//", "/*", "#")):
        return f"{place}:{error.lineno}: JSON has no comments"
    # Python 3.13 points at the comma, and older versions at the bracket.
    if re.match(r",\s*[]}]", rest) or (before.endswith(",") and rest.startswith(("]", "}"))):
        line = error.lineno if rest.startswith(",") else before.count("\n") + 1
        return f"{place}:{line}: JSON has no comma after the last item"
    return f"{place}:{error.lineno}: {error.msg}"
