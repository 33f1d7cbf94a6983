"""The names that docs.performance_page had in 0.2.0."""

from __future__ import annotations


def picture_name(task: str) -> str:
    """Return the name of the file with a benchmark's charts."""
    return f"{task.replace('.', '-')}.svg"
