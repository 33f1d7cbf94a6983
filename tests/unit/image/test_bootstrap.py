"""Bases in the user's cache: who waits for whom, and which of them go when another one comes."""

import dataclasses
import os
import platform
from collections.abc import Sequence
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.locks import Lock
from consul_docker_host.image import bootstrap
from consul_docker_host.image.bootstrap import KEPT, base_key, base_of, forget_old, lock_base, lock_of, unfinished
from consul_docker_host.image.request import Request
from tests.unit.image.test_disk import REQUEST


def placed(folder: Path, name: str, age: int) -> Path:
    """Place a base that was last of use so many seconds ago."""
    tree = folder / name
    (tree / "usr").mkdir(parents=True)
    lock = lock_of(tree)
    lock.touch()
    os.utime(lock, (10_000 - age, 10_000 - age))
    return tree


def test_the_one_that_was_not_used_for_longest_goes_and_what_was_never_finished(tmp_path: Path) -> None:
    trees = [placed(tmp_path, f"suite-{number}", number) for number in range(KEPT + 2)]
    beside, _ = unfinished(trees[0])
    (beside / "usr").mkdir(parents=True)
    forget_old(tmp_path / "suite-new")
    assert [tree for tree in trees if tree.exists()] == trees[: KEPT - 1]
    assert not beside.exists()


def test_what_another_process_uses_stays(tmp_path: Path) -> None:
    trees = [placed(tmp_path, f"suite-{number}", number) for number in range(KEPT + 1)]
    user = Lock(lock_of(trees[-1]))
    user.acquire(shared=True)
    forget_old(tmp_path / "suite-new")
    user.release()
    assert trees[-1].exists()
    assert not trees[-2].exists()


def test_images_of_one_base_go_side_by_side_and_a_new_base_waits_for_them(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    tree = placed(tmp_path, "suite-1", 0)
    one, other, third = (lock_base(tree, 0.5) for _ in range(3))
    one.acquire(shared=True)
    other.acquire(shared=True)
    with pytest.raises(BuildError, match="another image has been using it for more than"):
        third.acquire()
    for lock in (one, other):
        lock.release()
    assert capsys.readouterr().out.count("waiting for another image") == 1


def test_a_base_is_made_once_and_again_where_it_is_asked_for_fresh(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    made: list[Path] = []

    def make_base(_: Request, tree: Path, *__: object) -> None:
        made.append(tree)
        tree.mkdir(exist_ok=True)

    monkeypatch.setattr(bootstrap, "bootstrap", make_base)
    monkeypatch.setattr(bootstrap, "cache_folder", lambda _: tmp_path)
    for fresh in (False, False, True):
        with base_of(REQUEST, epoch=1, fresh=fresh, cached=not fresh) as tree:
            assert tree.name.startswith("bookworm-")
    assert len(made) == 2
    assert capsys.readouterr().err.count("warning: --cached: the cache has no base") == 1


def test_a_bootstrap_that_fails_leaves_the_base_before_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def run(*_: object, **__: object) -> None:
        beside.mkdir()
        raise BuildError("no archive")

    tree = placed(tmp_path, "suite-1", 0)
    beside, former = unfinished(tree)
    monkeypatch.setattr(bootstrap, "run", run)
    with pytest.raises(BuildError):
        bootstrap.bootstrap(REQUEST, tree, 1)
    assert ((tree / "usr").exists(), beside.exists(), former.exists()) == (True, False, False)


def test_a_base_for_another_architecture_is_made_among_its_programs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls: list[list[str]] = []

    def run(argv: Sequence[str], **_: object) -> None:
        calls.append(list(argv))
        beside.mkdir(exist_ok=True)

    beside, _ = unfinished(tmp_path / "suite-1")
    monkeypatch.setattr(bootstrap, "run", run)
    monkeypatch.setattr(bootstrap, "clamp_times", lambda *_: None)
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    request, words = dataclasses.replace(REQUEST, architecture="arm64"), ("nsenter", "--user=x", "--")
    bootstrap.bootstrap(request, tmp_path / "suite-1", 1, words)
    assert calls[0][:3] == list(words)
    assert "--architectures=arm64" in calls[0]
    assert calls[1] == ["sh", str(bootstrap.DEVICES), str(beside)]
    key = base_key(request)
    monkeypatch.setattr(platform, "machine", lambda: "aarch64")
    assert base_key(request) == key, "the image is the same wherever it is made"
    bootstrap.bootstrap(request, tmp_path / "suite-1", 1)
    assert not [word for word in calls[3] if word.startswith("--architectures")]
    assert [call[0] for call in calls[3:]] == ["setpriv", "sync"]
