"""The module bench_repository of 7ecead3."""

from __future__ import annotations

from consul_docker_host.compat.names.bench import Ratio
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers.bench import bench_repository, figures
from consul_docker_host.maintainers.bench.bench_repository import (
    CONTROL,
    FTPARCHIVE,
    GOAL_SECONDS,
    OWN_WORK,
    PACKAGES,
    SETTINGS,
    fill,
    jobs,
    write_deb,
)

__all__ = ["CONTROL", "FTPARCHIVE", "GOAL_SECONDS", "OWN_WORK", "PACKAGES", "SETTINGS", "fill", "jobs", "write_deb"]


def repository(work: Workspace, *, rounds: int) -> None:
    """Publish one deb after another into a repository of 2,000, and print the figures."""
    figures.report(None, *bench_repository.repository(work, rounds=rounds))


def ratios(medians: dict[str, float]) -> tuple[Ratio, ...]:
    """Return the figures that have goals; the first is in seconds."""
    return tuple(Ratio(what=each.label, value=each.value, goal=each.goal) for each in bench_repository.ratios(medians))
