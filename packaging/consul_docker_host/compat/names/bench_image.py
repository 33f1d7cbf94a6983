"""The module bench_image of 7ecead3."""

from __future__ import annotations

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers.bench import bench_image, figures
from consul_docker_host.maintainers.bench.bench_image import bare

__all__ = ["bare"]

GOAL_WHOLE = 1.3
GOAL_SECONDS = 20.0
baked = bench_image.bake_image


def image(work: Workspace, *, suite: str, given: str, rounds: int) -> None:
    """Time two images and bare mmdebstrap ``rounds`` times in turn, and print their medians and ratios."""
    figures.report(None, *bench_image.image(work, suite=suite, given=given, rounds=rounds))
