"""The names that prove.shards had in 0.1.0 and 0.2.0."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from consul_docker_host.maintainers.runner.shards import seconds_of


def max_seconds(
    groups: Sequence[tuple[str, str]],
    numbers: Sequence[int],
    times: Mapping[str, Mapping[str, float]],
    workers: Mapping[str, int],
) -> float:
    """Return how long the longest part takes."""
    parts: dict[int, list[tuple[str, str]]] = {}
    for group, number in zip(groups, numbers, strict=True):
        parts.setdefault(number, []).append(group)
    return max(seconds_of(part, times, workers) for part in parts.values())
