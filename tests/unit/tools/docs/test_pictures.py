"""The pictures: drawn from the settings, readable by any viewer, and true to the units."""

import functools
import re
from pathlib import Path
from xml.etree import ElementTree

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.settings.load import load_settings, project_settings
from tests.unit.kit import DEFAULTS, plan_of, read_unit
from tools.docs.pictures import draw_pictures

WORK = Workspace()
NAMES = sorted(path.name for path in (ROOT / "docs" / "pictures").glob("*.svg"))


@functools.cache
def pictures() -> dict[str, str]:
    """Return the pictures of the project's settings; they are not drawn where pytest only looks for tests."""
    return {path.name: text for path, text in draw_pictures(WORK, project_settings(WORK)).items()}


def texts(drawn: str) -> list[str]:
    """Return what a reader sees, a line each."""
    root = ElementTree.fromstring(drawn)  # noqa: S314 - our own file
    return ["".join(each.itertext()) for each in root.iter("{http://www.w3.org/2000/svg}text")]


def test_the_pictures_are_those_that_the_pages_show() -> None:
    pages = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
    shown = {name for page in pages for name in re.findall(r"/?pictures/([\w-]+\.svg)\)", page.read_text())}
    assert shown == set(pictures()) == set(NAMES)


@pytest.mark.parametrize("name", NAMES)
def test_a_picture_needs_nothing_else_and_has_a_dark_form(name: str) -> None:
    drawn = pictures()[name]
    assert "prefers-color-scheme: dark" in drawn
    assert not re.findall(r"(?:href|src|url)\s*[=(]\s*\"?(?!#)[\w/]", drawn.replace("marker-end", ""))
    assert ElementTree.fromstring(drawn).find("{http://www.w3.org/2000/svg}title") is not None  # noqa: S314


def test_names_and_ports_are_those_of_the_settings(tmp_path: Path) -> None:
    own = tmp_path / "my.toml"
    own.write_text('[link]\naddress = "169.254.7.7"\ninterface = "consul0"\n[consul.ports]\nhttp = 7500\ndns = 7600\n')
    drawn = {
        path.name: " ".join(texts(text)) for path, text in draw_pictures(WORK, load_settings(DEFAULTS, own)).items()
    }
    assert "consul0 169.254.7.7" in drawn["host.svg"]
    assert "ports 7500 (HTTP) and 7600 (DNS)" in drawn["host.svg"]
    assert "port 7600" in drawn["name.svg"]
    assert not [name for name, text in drawn.items() if re.search(r"169\.254\.1\.1|dummy0|8[56]00", text)]


@pytest.mark.slow
def test_a_boot_has_the_order_of_the_picture() -> None:
    units = {
        entry.path.rpartition("/")[2]: read_unit((plan_of(WORK).tree / entry.path).read_text())
        for entry in plan_of(WORK).entries
        if entry.path.endswith(".service")
    }
    arrows = re.findall(r'data-first="([^"]+)" data-then="([^"]+)"', pictures()["boot.svg"])
    assert len(arrows) > 5
    for first, then in arrows:
        after = " ".join(each.value for each in units.get(then, []) if each.name == "After").split()
        before = " ".join(each.value for each in units.get(first, []) if each.name == "Before").split()
        assert first in after or then in before, f"{then} does not wait for {first}"


def test_a_mistake_in_a_picture_names_its_file(tmp_path: Path) -> None:
    folder = tmp_path / "docs" / "pictures"
    folder.mkdir(parents=True)
    (folder / "x.svg.j2").write_text("{{ nothing.there }}")
    with pytest.raises(BuildError, match=r"docs/pictures/x\.svg\.j2: 'nothing' is undefined"):
        draw_pictures(Workspace(root=tmp_path), project_settings(WORK))
