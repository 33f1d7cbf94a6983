"""Root's files are given to the user, and nothing outside the directory."""

from pathlib import Path

import pytest

from consul_docker_host.core.workspace import give

USER = 4321


@pytest.mark.needs("root")
def test_linked_files_and_excepted_directories_stay_root_s(tmp_path: Path) -> None:
    top, outside = tmp_path / "top", tmp_path / "outside"
    for path in (top / "lib/file", top / "kept-1/file", outside):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    (top / "hard").hardlink_to(outside)
    (top / "soft").symlink_to(outside)
    give(top, USER, USER, without=("kept-",))
    given = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.lstat().st_uid == USER}
    assert given == {"top", "top/lib", "top/lib/file", "top/soft"}
