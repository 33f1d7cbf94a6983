"""The locks, by the real uv: one resolution, a file for each group, and all or none of them written."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from tests.support.wheels import make_wheel
from tools.release.lock_files import PIN, write_locks

PROJECT = """
project = {name = "x", version = "1", dependencies = ["base>=1"], optional-dependencies.extra = ["tiny"]}
dependency-groups.test = ["strict"]
tool.uv.no-index = true
"""


@pytest.fixture
def work(tmp_path, monkeypatch):
    for version in ("1", "2", "3"):
        make_wheel(tmp_path / "index", "base", version)
    make_wheel(tmp_path / "index", "tiny")
    make_wheel(tmp_path / "index", "strict", metadata="Requires-Dist: base<3\n")
    monkeypatch.setenv("UV_FIND_LINKS", str(tmp_path / "index"))
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("UV_RESOLUTION", "lowest")  # must not reach uv
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    (tmp_path / "locks").mkdir()
    (tmp_path / "locks/former.txt").write_text("base==1\n")
    return Workspace(root=tmp_path)


def pins(work):
    return {path.stem: PIN.findall(path.read_text()) for path in (work.root / "locks").iterdir()}


@pytest.mark.parametrize(("upgrade", "base"), [(False, "base==1"), (True, "base==2")])
def test_every_group_gets_a_lock_from_one_resolution(work, upgrade, base):
    write_locks(work, upgrade=upgrade)
    assert pins(work) == {"build": [base], "extra": ["tiny==1.0"], "test": [base, "strict==1.0", "tiny==1.0"]}
    assert "--hash=sha256:" in (work.root / "locks/build.txt").read_text()


def test_locks_stay_where_one_of_them_cannot_be_made(work):
    (work.root / "pyproject.toml").write_text(PROJECT.replace("base>=1", "base>=3"))
    with pytest.raises(BuildError, match="No solution"):
        write_locks(work)
    assert pins(work) == {"former": ["base==1"]}
