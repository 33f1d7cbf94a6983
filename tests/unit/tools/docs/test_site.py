"""The site: built from the pages, complete without a network, and not built from a page with a fault."""

import html
import re
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from tests.unit.kit import built_site
from tools.docs.site import build_site

pytestmark = pytest.mark.slow

CONF = "extensions = ['myst_parser']\nhtml_theme = 'furo'\n"


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Give the site of this checkout, built elsewhere."""
    return built_site(tmp_path_factory.mktemp("site") / "checkout")


def test_every_page_is_in_the_site_and_in_its_search(site: Path) -> None:
    index = (site / "searchindex.js").read_text()
    for path in (ROOT / "docs").rglob("*.md"):
        name = str(path.relative_to(ROOT / "docs").with_suffix(""))
        is_for_users = name != "README" and not name.startswith("dev/")
        assert ((site / f"{name}.html").is_file(), f'"{name}"' in index) == (is_for_users, is_for_users), name


def test_a_page_loads_nothing_from_elsewhere(site: Path) -> None:
    for path in site.rglob("*.html"):
        loaded = re.findall(r"<(?:script|img|link|iframe)\b[^>]*?(?:src|href)=\"([^\"]+)", path.read_text())
        assert not [url for url in loaded if re.match(r"(https?:)?//", url)], path.name


def test_a_long_word_of_code_may_wrap_and_keeps_its_text(site: Path) -> None:
    source = (ROOT / "docs" / "reference" / "settings.md").read_text()
    image = re.findall(r"hashicorp/consul:\S+@sha256:\w+", source)[0]
    page = (site / "reference" / "settings.html").read_text()
    assert image in html.unescape(re.sub(r"<[^>]+>", "", page))
    assert max(len(html.unescape(part)) for part in re.findall(r'<span class="pre">([^<]*)', page)) <= 24


def test_a_broken_link_is_an_error_that_names_its_page(tmp_path: Path) -> None:
    folder = tmp_path / "docs"
    folder.mkdir()
    (folder / "conf.py").write_text(CONF)
    (folder / "index.md").write_text("# Start\n\n[gone](gone.md)\n")
    with pytest.raises(BuildError, match=r"index\.md:3: WARNING: .*gone\.md"):
        build_site(Workspace(root=tmp_path))
