"""Which tests run on which distributions: the options ``--distro`` and ``--long``, and three marks.

``family("deb")``: the test is about that package format. ``short_form_on("debian-13")``: the short form runs it there
alone; ``--long`` and ``--distro`` run it on the other distributions as well. ``only_on("rpm-12")``: no option runs
it on another one.
"""

from __future__ import annotations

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
    is_short = not (config.getoption("long") or config.getoption("distro", default=""))
    leave_out(config, items, lambda item: is_excluded(item, is_short=is_short))


def is_excluded(case: pytest.Item, *, is_short: bool) -> bool:
    """Return whether a test's marks exclude its distribution; UsageError for a mark with an unknown name."""
    parameters = case.callspec.params if isinstance(case, pytest.Function) and hasattr(case, "callspec") else {}
    distribution = parameters.get("distribution")
    families = names_of(case, "family", {str(family) for family in Family})
    known = {distribution.name for distribution in read_distributions()}
    enough, only = names_of(case, "short_form_on", known), names_of(case, "only_on", known)
    if not isinstance(distribution, Distribution):
        return False
    if (only and distribution.name not in only) or distribution.name in names_of(case, "not_on", known):
        return True
    is_of_another_family = bool(families) and distribution.family not in families
    return is_of_another_family or (is_short and bool(enough) and distribution.name not in enough)


def names_of(case: pytest.Item, mark: str, known: set[str]) -> set[str]:
    """Return the arguments of a test's mark, none where it has no such mark; UsageError for an unknown name."""
    closest = case.get_closest_marker(mark)
    names = set(closest.args) if closest else set()
    if unknown := sorted(names - known):
        raise pytest.UsageError(
            f"{case.nodeid}: {mark}({', '.join(unknown)}): is not known; use one of {', '.join(sorted(known))}"
        )
    return names
