"""The site of the documentation in a real browser: it needs no web server, and a phone shows what matters."""

from collections.abc import Iterator

import pytest

from consul_docker_host.core.workspace import ROOT
from tests.repository.webdriver import Browser, browser
from tests.unit.kit import built_site

PHONE = (390, 844)
LAPTOP = (1300, 800)
# The site has the directory's own page as its start page.
START = ROOT / "docs" / "README.md"
PAGES = sorted(
    str(path.relative_to(START.parent).with_suffix(""))
    for path in START.parent.rglob("*.md")
    if path != START and path.parent.name != "dev"
)
# The search fetches its index after the page has loaded.
FOUND = """
const done = arguments[arguments.length - 1], begin = Date.now();
(function look() {
    const found = [...document.querySelectorAll('#search-results li a')].map(a => a.textContent);
    found.length || Date.now() - begin > 20000 ? done(found) : setTimeout(look, 50);
})();
"""
HIDDEN = """
return [...document.querySelectorAll('.table-wrapper')]
    .map(wrapper => wrapper.scrollWidth - wrapper.clientWidth).filter(hidden => hidden > 2)
"""
# A column of fewer pixels has room for a few letters.
NARROW = """
return [...document.querySelectorAll('table.docutils th')]
    .map(cell => [cell.textContent, Math.round(cell.getBoundingClientRect().width)]).filter(([, width]) => width < 45)
"""


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Give the address of the site in a folder."""
    return built_site(tmp_path_factory.mktemp("documentation") / "checkout").as_uri()


@pytest.fixture(scope="module")
def window(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    """Give a browser."""
    with browser(tmp_path_factory.mktemp("browser")) as opened:
        yield opened


def test_the_search_finds_a_page_without_a_server(window: Browser, site: str) -> None:
    window.open(f"{site}/search.html?q=gossip")
    assert "Use your own secrets" in window.driver.execute_async_script(FOUND)


@pytest.mark.parametrize("page", PAGES)
def test_a_phone_shows_every_column_in_a_width_for_words(window: Browser, site: str, page: str) -> None:
    window.resize(*PHONE)
    window.open(f"{site}/{page}.html")
    assert window.run("return document.documentElement.scrollWidth") == PHONE[0]
    assert window.run(HIDDEN) == []
    assert window.run(NARROW) == []


@pytest.mark.parametrize("page", ["reference/settings", "reference/commands"])
def test_a_long_value_pushes_no_column_out_of_view(window: Browser, site: str, page: str) -> None:
    window.resize(*LAPTOP)
    window.open(f"{site}/{page}.html")
    assert window.run(HIDDEN) == []
