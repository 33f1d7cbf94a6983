"""Find the first mistake in JSON files that administrators write."""

from __future__ import annotations

import json

from host_program.system.files import read_bytes


def find_fault(root: str, *places: str) -> str:
    """Return the first mistake in the JSON files among these as FILE:LINE: REASON; empty if all of them are valid.

    Empty and unreadable files are skipped. Text in another encoding is accepted, as by programs in Go.
    """
    for place in places:
        content = read_bytes(f"{root}{place}") if place.endswith(".json") else None
        if not content or not content.strip():
            continue
        try:
            json.loads(content.decode("utf-8", "replace"))
        except json.JSONDecodeError as error:
            return f"{place}:{error.lineno}: {error.msg}"
        except (ValueError, RecursionError) as error:
            return f"{place}: {error}"
    return ""
