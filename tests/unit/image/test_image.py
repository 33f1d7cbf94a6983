"""An image's way into dist/images/: nothing before all of it is done, and what names its inputs."""

import contextlib
import dataclasses
import json
import tarfile
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image import (
    SCRATCH,
    Place,
    fill_image,
    hash_tree,
    inputs_of,
    pack_disk,
    place_image,
    scratch_folder,
    set_aside,
    size_of,
    write_tar,
)
from consul_docker_host.image.disk import convert
from consul_docker_host.image.foreign import Disk
from consul_docker_host.image.manifest import digest_of
from consul_docker_host.image.request import ImageFormat
from consul_docker_host.image.root import Root
from consul_docker_host.image.updates import Updates
from tests.unit.image.test_disk import REQUEST

EPOCH = 1_700_000_000


def small_tree(folder: Path) -> Path:
    tree = folder / "root"
    (tree / "etc").mkdir(parents=True)
    (tree / "etc/hostname").write_text("a\n")
    return tree


def test_an_image_comes_with_its_sum_manifest_and_spdx_document(tmp_path: Path) -> None:
    beside = tmp_path / "beside"
    image = beside / "x.raw"
    made = hash_tree(small_tree(tmp_path), {"suite": "bookworm"})
    beside.mkdir()
    image.write_bytes(b"disk")
    targets = place_image(tmp_path, image, made, epoch=EPOCH)
    assert targets[0] == tmp_path / "x.raw"
    assert {path.name for path in targets} == {"x.raw", "x.raw.sha256", "x.raw.manifest.json", "x.raw.spdx.json"}
    assert all(path.stat().st_mode & 0o777 == 0o644 for path in targets)
    run(["sha256sum", "--check", "--strict", "x.raw.sha256"], cwd=tmp_path)
    assert json.loads((tmp_path / "x.raw.spdx.json").read_text())["spdxVersion"].startswith("SPDX-")
    assert list(beside.iterdir()) == []


def test_the_inputs_name_every_file_by_its_content(tmp_path: Path) -> None:
    deb, base = tmp_path / "a.deb", tmp_path / "base.raw"
    deb.write_bytes(b"deb")
    base.write_bytes(b"base")
    request = dataclasses.replace(REQUEST, debs=(deb,))
    inputs = inputs_of(request)
    assert inputs["file a.deb"] == digest_of(deb)
    assert (inputs["boots"], inputs["suite"]) == ("UEFI", "bookworm")
    on_base = inputs_of(dataclasses.replace(request, base=base))
    assert (on_base["base"], on_base["boots"]) == (digest_of(base), "as its base")
    deb.write_bytes(b"another")
    assert inputs_of(request) != inputs


@pytest.mark.parametrize(("program", "debs"), [("usr/bin/other", ["release.deb"]), ("usr/local/bin/consul", [])])
def test_an_existing_image_gets_consul_only_if_it_has_none(tmp_path, monkeypatch, program, debs):
    tree, release, filled = small_tree(tmp_path), tmp_path / "release.deb", []
    (tree / program).parent.mkdir(parents=True)
    (tree / program).touch()
    release.touch()
    opened = contextlib.nullcontext(Root(tree=tree, inside=tree))
    monkeypatch.setattr("consul_docker_host.image.open_root", lambda *_: opened)
    monkeypatch.setattr(
        "consul_docker_host.image.fill_root", lambda _, request, *__, **___: filled.extend(request.debs)
    )
    request = dataclasses.replace(REQUEST, debs=(), format=ImageFormat.TAR)
    disk = Disk(raw=tmp_path / "raw", place=None, root=tree)
    options = {"updates": Updates(request=request, epoch=EPOCH, is_wanted=False), "is_compressed": False}
    made = fill_image(
        None, request, Place(scratch=tmp_path), disk, tmp_path / "x.tar", consul=lambda: release, **options
    )
    assert [deb.name for deb in filled] == debs
    assert ("file release.deb" in made.inputs) == bool(debs)


def test_an_earlier_image_is_set_aside_with_its_files_and_others_stay(tmp_path: Path) -> None:
    (tmp_path / "images").mkdir()
    for name in ("x.raw", "x.raw.sha256", "y.raw"):
        (tmp_path / "images" / name).touch()
    set_aside(Workspace(out=tmp_path), "x.raw")
    left = sorted(str(path.relative_to(tmp_path / "images")) for path in tmp_path.rglob("*.raw*"))
    assert left == ["earlier/x.raw", "earlier/x.raw.sha256", "y.raw"]


def test_a_tar_holds_the_tree_sorted_by_name(tmp_path: Path) -> None:
    tree = small_tree(tmp_path)
    (tree / "b").touch()
    (tree / "a").touch()
    write_tar(tree, tmp_path / "x.tar")
    with tarfile.open(tmp_path / "x.tar") as tar:
        assert [name for name in tar.getnames() if name != "."] == ["./a", "./b", "./etc", "./etc/hostname"]


def test_a_scratch_directory_is_removed_whatever_happens_and_sweeps_what_a_killed_one_left(tmp_path: Path) -> None:
    stale = tmp_path / f"{SCRATCH}killed"
    stale.mkdir()
    seen: list[bool] = []

    def fails() -> None:
        with scratch_folder(tmp_path) as scratch:
            seen.extend((scratch.is_dir(), stale.exists()))
            raise RuntimeError

    with pytest.raises(RuntimeError):
        fails()
    assert seen == [True, False]
    assert [path.name for path in tmp_path.iterdir()] == [".lock"]


def test_two_images_are_not_made_at_once(tmp_path: Path) -> None:
    with (
        scratch_folder(tmp_path),
        pytest.raises(BuildError, match="another image is being made"),
        scratch_folder(tmp_path),
    ):
        pass


@pytest.mark.parametrize(("size", "words"), [(3 << 20, "3 MiB"), (8 << 10, "8 KiB")])
def test_a_size_is_what_a_file_takes_on_the_disk(tmp_path: Path, size: int, words: str) -> None:
    (tmp_path / "file").write_bytes(b"x" * size)
    assert size_of(tmp_path / "file") == words


def test_google_cloud_gets_a_raw_disk_in_an_archive_of_the_same_bytes(tmp_path: Path) -> None:
    archives = []
    for name in ("one", "two"):
        raw = tmp_path / name / "x.raw"
        raw.parent.mkdir()
        with raw.open("wb") as file:
            file.truncate(64 << 20)
            file.write(b"end")
        archives.append(pack_disk(raw, raw.with_name("x.tar.gz"), epoch=EPOCH))
    assert archives[0].read_bytes() == archives[1].read_bytes()
    with tarfile.open(archives[0]) as archive:
        assert [(member.name, member.size) for member in archive] == [("disk.raw", 64 << 20)]
    assert [path.name for path in archives[0].parent.iterdir()] == ["x.tar.gz"]


@pytest.mark.slow
@pytest.mark.needs("qemu-utils")
def test_azure_gets_a_disk_of_a_fixed_size(tmp_path: Path) -> None:
    raw = tmp_path / "x.disk"
    with raw.open("wb") as file:
        file.truncate(64 << 20)
    convert(raw, tmp_path / "x.vhd", ImageFormat.VHD)
    assert (tmp_path / "x.vhd").stat().st_size == (64 << 20) + 512
    with (tmp_path / "x.vhd").open("rb") as file:
        file.seek(-512, 2)
        assert file.read(8) == b"conectix"
