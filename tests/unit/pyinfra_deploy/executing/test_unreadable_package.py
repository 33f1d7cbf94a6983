"""The deploy installs no package that it cannot read, and the other tasks work without it."""

import pytest

from tests.support.simulation.project import Project
from tests.unit.pyinfra_deploy.executing.test_rollback_histories import ends, fleet, rolled_back

__all__ = ["fleet"]  # pytest finds the fixture here

REFUSAL = "_1.2.0_all.deb is not a valid deb"


@pytest.fixture(autouse=True)
def cut_release(fleet, monkeypatch):
    """Build a new version, whose file ends where its files begin."""
    fleet.release()
    files = fleet.project.files()
    (path,) = (name for name in files if name.startswith("dist/"))
    files[path] = files[path][: files[path].index(b"data.tar") + 100]
    monkeypatch.setattr(Project, "files", lambda _: files)


@pytest.mark.parametrize("options", [{}, {"dry": True}, {"limit": "a"}])
def test_the_deploy_names_the_file_and_changes_nothing(fleet, options):
    before = fleet.world.snapshot()
    text = ends(1, fleet.deploy(**options))
    assert REFUSAL in text
    assert "build makes a new one" in text
    assert fleet.world.snapshot() == before


def test_the_status_names_the_file(fleet):
    assert REFUSAL in fleet.status().text


def test_a_rollback_and_a_removal_do_not_need_it(fleet):
    assert rolled_back(fleet) == "1.0.0"
    ends(0, fleet.remove(limit="a"))
