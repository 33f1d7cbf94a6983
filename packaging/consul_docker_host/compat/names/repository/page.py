"""The names that ``repository.page`` had in 0.1.0."""

from __future__ import annotations

import re

TOKENS = re.compile(r"\d+|~|[^\d~]+")


def part_key(version: str) -> list[tuple[int, int, str]]:
    """Return the sort key of a version or a revision: numbers as numbers, `~` before the end, letters after it."""
    parts = TOKENS.findall(version)
    order = [(-1, 0, "") if part == "~" else (2, int(part), "") if part.isdigit() else (1, 0, part) for part in parts]
    return [*order, (0, 0, "")]
