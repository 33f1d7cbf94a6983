"""The text of CHANGELOG.md as a release uses it."""

from datetime import date
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.package.changelog import UNRELEASED, read_changelog
from tools.release.notes import date_unreleased, find_section, notes_of

TEXT = """# Changes

What users notice.

## Unreleased

### Added

- A note that goes on
  in the next line.

### Fixed

- Another.

## 1.0.0 - 2026-01-31

On a host:

- First.
"""


@pytest.fixture
def changelog(tmp_path: Path) -> Path:
    (tmp_path / "CHANGELOG.md").write_text(TEXT)
    return tmp_path / "CHANGELOG.md"


def test_the_unreleased_notes_are_those_of_no_version(changelog: Path) -> None:
    assert [release.version for release in read_changelog(changelog)] == ["1.0.0"]
    assert read_changelog(changelog)[0].notes == ("On a host:", "First.")


def test_a_release_dates_them_and_leaves_an_empty_heading(changelog: Path) -> None:
    changelog.write_text(date_unreleased(TEXT, "1.1.0", date(2026, 2, 1)))
    releases = read_changelog(changelog)
    assert [(release.version, release.day.isoformat()) for release in releases] == [
        ("1.1.0", "2026-02-01"),
        ("1.0.0", "2026-01-31"),
    ]
    assert releases[0].notes == ("A note that goes on in the next line.", "Another.")
    assert find_section(changelog.read_text(), UNRELEASED) == ""


def test_notes_for_github_have_a_line_for_each_entry(changelog: Path) -> None:
    assert notes_of(changelog, "1.0.0") == "On a host:\n\n- First.\n"
    changelog.write_text(date_unreleased(TEXT, "1.1.0", date(2026, 2, 1)))
    assert "- A note that goes on in the next line.\n\n### Fixed" in notes_of(changelog, "1.1.0")


def test_a_version_without_notes_is_refused(changelog: Path) -> None:
    with pytest.raises(BuildError, match=r"CHANGELOG\.md: has no notes of 2\.0\.0"):
        notes_of(changelog, "2.0.0")


def test_the_project_has_notes_of_its_version_and_a_place_for_new_ones() -> None:
    newest = read_changelog(ROOT / "CHANGELOG.md")[0]
    assert notes_of(ROOT / "CHANGELOG.md", newest.version).splitlines()[0] == newest.notes[0]
    assert (ROOT / "CHANGELOG.md").read_text().count(f"\n{UNRELEASED}\n") == 1
