"""Which tests run on which distributions: the options ``--distro`` and ``--long``, and the marks of conftest.py.

A test without ``runs_on`` runs on each local distribution. ``--long`` adds only those of ``long_also_on``, and
``--distro`` runs every test on that one, unless ``family``, ``only_on`` or ``not_on`` excludes it.
"""

import functools

import pytest

from consul_docker_host.testbed.distributions import Distribution, Family, read_distributions, select
from tests.conftest import leave_out


def parametrize_distribution(metafunc: pytest.Metafunc) -> None:
    """Give a test that asks for a ``distribution`` one run on each that the options select."""
    if "distribution" in metafunc.fixturenames:
        name, is_long = str(metafunc.config.getoption("distro", default="")), bool(metafunc.config.getoption("long"))
        chosen = [pytest.param(distribution, id=distribution.name) for distribution in select(name, is_long=is_long)]
        metafunc.parametrize("distribution", chosen, scope="session")


def leave_out_by_marks(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the runs on distributions that a test's marks exclude."""
    is_long, is_named = config.getoption("long"), bool(config.getoption("distro", default=""))
    leave_out(config, items, lambda item: is_excluded(item, is_long=is_long, is_named=is_named))


@functools.cache
def known_names() -> set[str]:
    """Return the names of all distributions."""
    return {distribution.name for distribution in read_distributions()}


def is_excluded(case: pytest.Item, *, is_long: bool, is_named: bool) -> bool:
    """Return whether a test's marks exclude its distribution; UsageError for a mark with an unknown name."""
    parameters = case.callspec.params if isinstance(case, pytest.Function) and hasattr(case, "callspec") else {}
    distribution = parameters.get("distribution")
    families = names_of(case, "family", {str(family) for family in Family})
    known = known_names()
    enough, further, only = (names_of(case, mark, known) for mark in ("runs_on", "long_also_on", "only_on"))
    if not isinstance(distribution, Distribution):
        return False
    if (only and distribution.name not in only) or distribution.name in names_of(case, "not_on", known):
        return True
    is_of_another_family = bool(families) and distribution.family not in families
    is_usual = distribution.name in enough if enough else distribution.is_local
    return is_of_another_family or not (is_named or is_usual or (is_long and distribution.name in further))


def names_of(case: pytest.Item, mark: str, known: set[str]) -> set[str]:
    """Return the arguments of a test's mark, none where it has no such mark; UsageError for an unknown name."""
    closest = case.get_closest_marker(mark)
    names = set(closest.args) if closest else set()
    if unknown := sorted(names - known):
        raise pytest.UsageError(
            f"{case.nodeid}: {mark}({', '.join(unknown)}): is not known; use one of {', '.join(sorted(known))}"
        )
    return names
