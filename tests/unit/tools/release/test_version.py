"""The version is in one place, from which a release changes it."""

from pathlib import Path

from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.package.changelog import read_changelog
from tests.unit.kit import copy_checkout
from tools.release.version import current_version, settings_file, write_version


def test_a_new_version_changes_one_line(tmp_path: Path) -> None:
    work = copy_checkout(tmp_path / "checkout")
    before = settings_file(work).read_text().splitlines()
    write_version(work, "99.0.0")
    after = settings_file(work).read_text().splitlines()
    assert current_version(work) == "99.0.0"
    (changed,) = [line for line, former in zip(after, before, strict=True) if line != former]
    assert changed.startswith('version = "99.0.0"  ')


def test_the_project_has_its_version_in_one_place() -> None:
    """The changelog has the history, and its newest entry is that of the version."""
    assert read_changelog(ROOT / "CHANGELOG.md")[0].version == current_version(Workspace())
