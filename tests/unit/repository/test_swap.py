"""A folder takes another's place in one step, and a file that is served is never written to."""

import os
from pathlib import Path

import pytest

from consul_docker_host.repository import swap


def folder(path: Path, content: str) -> Path:
    path.mkdir()
    (path / "file").write_text(content)
    return path


def test_two_directories_change_places(tmp_path: Path) -> None:
    new, old = folder(tmp_path / "new", "new"), folder(tmp_path / "old", "old")
    swap.replace_folder(new, old)
    assert ((old / "file").read_text(), (new / "file").read_text()) == ("new", "old")


def test_the_first_one_is_renamed(tmp_path: Path) -> None:
    swap.replace_folder(folder(tmp_path / "new", "new"), tmp_path / "place")
    assert (tmp_path / "place" / "file").read_text() == "new"
    assert not (tmp_path / "new").exists()


def test_where_the_file_system_cannot_exchange_them_the_files_are_renewed_in_order(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As in an overlay: a client never sees a signed file before those that it names."""
    new, old = tmp_path / "new", tmp_path / "old"
    for place, files in (
        (new, ("dists/InRelease", "pool/b.deb", "same")),
        (old, ("dists/InRelease", "pool/a.deb", "same")),
    ):
        for name in files:
            (place / name).parent.mkdir(parents=True, exist_ok=True)
            (place / name).write_text("same" if name == "same" else f"{place.name} {name}")
    kept = (old / "same").stat().st_ino
    moved: list[str] = []
    replace = Path.replace

    def noted(path: Path, target: Path) -> Path:
        moved.append(target.name)
        return replace(path, target)

    monkeypatch.setattr(Path, "replace", noted)
    monkeypatch.setattr(swap, "RENAME_EXCHANGE", 2**20)
    swap.replace_folder(new, old)
    assert moved == ["b.deb", "InRelease"]
    assert {str(path.relative_to(old)) for path in old.rglob("*") if path.is_file()} == {
        *("dists/InRelease", "pool/b.deb", "same"),
    }
    assert ((old / "dists/InRelease").read_text(), (old / "same").stat().st_ino) == ("new dists/InRelease", kept)


def test_a_missing_directory_is_the_system_s_own_error(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        swap.replace_folder(tmp_path / "none", folder(tmp_path / "old", "old"))


def test_linked_files_are_the_same_files(tmp_path: Path) -> None:
    source = folder(tmp_path / "source", "x")
    (source / "deep").mkdir()
    (source / "deep" / "other").write_text("y")
    swap.link_folder(source, tmp_path / "target")
    swap.link_folder(source, tmp_path / "target")
    assert (tmp_path / "target" / "deep" / "other").samefile(source / "deep" / "other")


def test_nothing_is_made_of_a_directory_that_is_not_there(tmp_path: Path) -> None:
    swap.link_folder(tmp_path / "none", tmp_path / "target")
    assert not (tmp_path / "target").exists()


def test_writing_leaves_the_other_name_of_a_file_alone(tmp_path: Path) -> None:
    source = folder(tmp_path / "served", "old")
    swap.link_folder(source, tmp_path / "new")
    swap.write_bytes(tmp_path / "new" / "file", b"new")
    assert (source / "file").read_text() == "old"
    assert (tmp_path / "new" / "file").stat().st_mode & 0o777 == 0o644


def test_a_web_server_can_enter_the_directories_of_a_mounted_repository_whatever_the_umask(tmp_path):
    (tmp_path / "new/apt/pool").mkdir(parents=True)
    (tmp_path / "new/apt/pool/a.deb").touch()
    (tmp_path / "old").mkdir()
    umask = os.umask(0o077)
    try:
        swap.renew_folder(tmp_path / "new", tmp_path / "old")
    finally:
        os.umask(umask)
    assert [(tmp_path / "old" / name).stat().st_mode & 0o777 for name in ("apt", "apt/pool")] == [0o755, 0o755]
