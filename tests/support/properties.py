"""Run a property test with the same examples each time: 200 of them, and 5,000 with --long."""

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import HealthCheck, given, seed, settings
from hypothesis.strategies import SearchStrategy


def holds(request: pytest.FixtureRequest, *strategies: SearchStrategy[Any]) -> Callable[[Callable[..., None]], None]:
    """Return a decorator that runs its function at once, with values of the strategies."""
    count = 5000 if request.config.getoption("long") else 200
    bounded = settings(max_examples=count, deadline=None, database=None, suppress_health_check=[HealthCheck.too_slow])
    return lambda check: seed(1)(bounded(given(*strategies)(check)))()
