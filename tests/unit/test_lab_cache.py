"""What the test labs answer about the images of their engine: which are former, and what was made from those."""

import pytest

from consul_docker_host.testbed.distributions import read_distributions
from consul_docker_host.testbed.images import KEPT, REPOSITORY, system_recipe
from tests.support.cache import DAY, recipes, sections, states_of

BASE = system_recipe(read_distributions()[0]).tag
FORMER = f"{BASE[:-12]}{'0' * 12}"
ONE, TWO = "1" * 12, "2" * 12


def test_an_image_of_a_former_recipe_is_outdated_with_all_that_was_made_from_it() -> None:
    derived = f"-consul-{ONE}-upstream-{TWO}"
    tags = dict.fromkeys((BASE, FORMER, f"{BASE}{derived}", f"{FORMER}{derived}"), 1.0)
    assert states_of(tags) == {
        BASE: "current",
        FORMER: "outdated",
        f"{BASE}{derived}": "current",
        f"{FORMER}{derived}": "outdated",
    }


def test_of_a_kind_what_was_not_used_for_a_day_less_is_outdated_and_so_is_what_is_made_of_it() -> None:
    tags = {
        f"{BASE}-consul-{ONE}": 0.0,
        f"{BASE}-consul-{ONE}-client-{ONE}": 2 * DAY,
        f"{BASE}-consul-{TWO}": 2 * DAY,
        f"{BASE}-upstream-{ONE}": 0.0,
    }
    assert list(states_of(tags).values()) == ["outdated", "outdated", "current", "current"]


def test_an_image_of_an_unknown_recipe_stays_until_another_of_its_kind_replaces_it() -> None:
    other = f"{REPOSITORY}:other-99"
    tags = {f"{other}-{ONE}": 0.0, f"{other}-{TWO}": 2 * DAY, f"{REPOSITORY}:strange": 0.0}
    assert list(states_of(tags).values()) == ["outdated", "unknown", "unknown"]


@pytest.mark.parametrize("name", ["debian-13-ready", "rpm-12-alone-ready", "debian-13-earlier-settled"])
def test_of_the_images_that_were_made_of_hosts_the_last_used_ones_are_current(name: str) -> None:
    tags = {f"{REPOSITORY}:{name}-{number:012x}": float(number) for number in range(KEPT + 2)}
    oldest, *_ = tags
    tags |= {f"{oldest}-more-{ONE}": 0.0}
    assert list(states_of(tags).values()) == [*["outdated"] * 2, *["current"] * KEPT, "outdated"]


def test_an_image_of_a_host_is_outdated_a_day_after_another_of_its_name_was_used() -> None:
    tags = {f"{REPOSITORY}:debian-13-settled-{key}": used for key, used in ((ONE, 0.0), (TWO, 2 * DAY))}
    assert list(states_of(tags).values()) == ["outdated", "current"]


def test_an_image_that_a_current_base_does_not_name_by_chance_is_not_its_own() -> None:
    # The former's name begins with no current one's, and no name is the beginning of another.
    names = [recipe.tag for recipe in recipes()]
    assert len(set(names)) == len(names)
    assert not [(each, other) for each in names for other in names if each != other and other.startswith(f"{each}-")]


def test_every_section_s_answer_is_a_name_without_a_path() -> None:
    for section, answer in sections().items():
        assert answer["current"], section
        assert not [name for name in answer["current"] if "/" in name], section
