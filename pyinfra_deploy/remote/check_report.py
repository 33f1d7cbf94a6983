"""Read the lines of a host's `check --json`."""

from collections.abc import Mapping
from typing import Any

FINE = ("ok", "warn")


def lines_of(check: Mapping[str, Any] | None, name: str) -> list[dict[str, Any]]:
    """Return the lines of one item; a line without a code or an application has an empty one."""
    lines = (line for line in (check or {}).get("links", ()) if line["name"] == name)
    return [{"code": "", "application": "", **line} for line in lines]
