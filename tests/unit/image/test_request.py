"""What may be asked of an image: each mistake is one line that names the option, before any work begins."""

import io
import json
import platform
import shutil
import tarfile
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.core.architectures import ROOT_TYPES, own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.request import ImageFormat, Request, read_request, with_packages
from tests.unit.core.test_architectures import elf

DEB = b"!<arch>\n"


def make_deb(path: Path, architecture: str) -> Path:
    """Make a package that contains nothing."""
    control = path.with_suffix(".tree") / "DEBIAN/control"
    control.parent.mkdir(parents=True, exist_ok=True)
    fields = ("Package: consul", "Version: 1", f"Architecture: {architecture}", "Maintainer: a <a@b>", "Description: a")
    control.write_text("\n".join(fields) + "\n")
    run(["dpkg-deb", "--root-owner-group", "--build", str(control.parents[1]), str(path)])
    return path


def make_container(path: Path, architecture: str) -> Path:
    """Write what `docker save` writes of an image, without its layers."""
    files = {"manifest.json": [{"Config": "blobs/a"}], "blobs/a": {"architecture": architecture}}
    with tarfile.open(path, "w:gz") as archive:
        for name, content in files.items():
            data = json.dumps(content).encode()
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return path


@pytest.fixture
def work(tmp_path: Path) -> Workspace:
    """Give a checkout in which the package was built."""
    (tmp_path / "packaging").mkdir()
    shutil.copytree(ROOT / "packaging" / "images", tmp_path / "packaging" / "images")
    (tmp_path / "dist").mkdir()
    (tmp_path / "dist" / "consul-docker-host_0.2.0_all.deb").write_bytes(DEB)
    make_deb(tmp_path / "consul_1_amd64.deb", own_architecture())
    (tmp_path / "registrator.tar").touch()
    return Workspace(root=tmp_path)


def asked(work: Workspace, **options: Any) -> Request:
    usual: dict[str, Any] = {
        "suite": "bookworm",
        "format_name": "qcow2",
        "size": "",
        "given": f"consul={work.root / 'consul_1_amd64.deb'}",
        "preload": [],
        "mirror": "",
        "is_bios": False,
    }
    request = read_request(work, **usual | {name: value for name, value in options.items() if name != "pack"})
    return with_packages(work, request, options.get("pack", Path))


def test_an_image_has_what_the_suite_needs_and_our_package_last(
    work: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    make_deb(work.root / "consul_1_amd64.deb", "amd64")
    one = asked(work, suite="trixie", size="8G")
    assert {"docker-cli", "grub-cloud-amd64", "grub-pc-bin", "cloud-init"} <= set(one.packages)
    assert [path.name for path in one.debs] == ["consul_1_amd64.deb", "consul-docker-host_0.2.0_all.deb"]
    assert (one.size, one.format, one.stem) == (8 << 30, ImageFormat.QCOW2, "consul-docker-host-0.2.0-trixie-amd64")


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"suite": "bookwrm"}, "--suite bookwrm: unknown suite\n  known: bookworm, trixie; did you mean bookworm?"),
        ({"format_name": "vmdk"}, "--format vmdk: unknown\n  known: qcow2, raw, gce, vhd, tar"),
        ({"size": "big"}, "--size big: must be between 2G and 9999G"),
        ({"size": "1G"}, "--size 1G: must be between 2G and 9999G"),
        ({"given": "consul"}, "--with consul: is not consul=FILE"),
        ({"given": "docker=x"}, "--with docker=x: is not consul=FILE"),
        ({"given": "consul=/nowhere.deb"}, "--with /nowhere.deb: no such file"),
        ({"preload": ["/nowhere.tar"]}, "--preload /nowhere.tar: no such file"),
        ({"base": "/nowhere.raw", "suite": ""}, "--base /nowhere.raw: no such file"),
        ({"base": "x.raw"}, "--suite: cannot be combined with --base"),
        (
            {"base": "x.raw", "mirror": "http://x", "is_bios": True},
            "--suite, --mirror, --bios: cannot be combined with --base",
        ),
    ],
)
def test_each_mistake_is_named_with_what_would_do(work: Workspace, options: dict[str, Any], said: str) -> None:
    with pytest.raises(BuildError) as caught:
        asked(work, **options)
    assert str(caught.value).startswith(said)


def test_every_wrong_option_is_in_one_error(work: Workspace) -> None:
    wrong = {
        "base": "/nowhere.raw",
        "format_name": "vmdk",
        "size": "big",
        "given": "consul,docker=x",
        "preload": ["/gone.tar"],
    }
    with pytest.raises(BuildError) as caught:
        asked(work, **wrong)
    assert [line.partition(": ")[0] for line in str(caught.value).splitlines() if line.startswith("-")] == [
        "--suite",
        "--base /nowhere.raw",
        "--format vmdk",
        "--size big",
        "--with consul",
        "--with docker=x",
        "--preload /gone.tar",
    ]


def test_archives_may_be_addresses_and_lines(work: Workspace) -> None:
    assert asked(work).mirrors == ()
    line = "deb http://mirror.example/debian-security bookworm-security main"
    assert asked(work, mirror=f"http://mirror.example/debian, {line}").mirrors == ("http://mirror.example/debian", line)


@pytest.mark.slow
@pytest.mark.needs("fdisk", "qemu-utils")
def test_an_existing_image_grows_to_what_is_asked_for_and_never_shrinks(work: Workspace) -> None:
    base = work.root / "cloud.raw"
    with base.open("wb") as file:
        file.truncate(5 << 30)
    one = asked(work, suite="", base=str(base))
    assert (one.size, one.base, one.stem) == (5 << 30, base, "consul-docker-host-0.2.0-cloud")
    assert asked(work, suite="", base=str(base), size="8G").size == 8 << 30
    with pytest.raises(BuildError, match=r"--size 4G: cloud\.raw has 5\.0 GiB, and an image can only grow"):
        asked(work, suite="", base=str(base), size="4G")
    base.write_bytes(b"")
    with pytest.raises(BuildError, match=r"cloud\.raw: is not a disk image: empty"):
        asked(work, suite="", base=str(base))


def test_a_file_that_is_no_package_and_two_of_one_name_are_refused(work: Workspace) -> None:
    text, other = work.root / "consul", work.root / "other"
    text.write_text("#!/bin/sh\n")
    other.mkdir()
    (other / "registrator.tar").touch()
    with pytest.raises(BuildError, match="is neither a Debian package nor a program"):
        asked(work, given=f"consul={text}")
    with pytest.raises(BuildError, match=r"registrator\.tar is given twice"):
        asked(work, preload=[str(work.root / "registrator.tar"), str(other / "registrator.tar")])


def test_a_program_is_packed_and_a_package_is_taken_as_it_is(work: Workspace) -> None:
    program, deb = work.root / "consul", work.root / "consul.deb"
    shutil.copy("/bin/true", program)
    make_deb(deb, "all")
    packed: list[Path] = []

    def pack(path: Path) -> Path:
        packed.append(path)
        return deb

    assert asked(work, given=f"consul={program}", pack=pack).debs[0] == deb
    assert asked(work, given=f"consul={deb}", pack=pack).debs[0] == deb
    assert packed == [program]


def test_without_the_package_it_is_reported_how_to_make_it(work: Workspace) -> None:
    (work.dist / "consul-docker-host_0.2.0_all.deb").unlink()
    with pytest.raises(BuildError, match=r"inv build"):
        asked(work)


def test_another_architecture_has_its_own_kernel_and_boot_loader(work: Workspace) -> None:
    consul = make_deb(work.root / "consul_1_arm64.deb", "arm64")
    one = asked(work, architecture="arm64", given=f"consul={consul}")
    assert (one.architecture, one.stem) == ("arm64", "consul-docker-host-0.2.0-bookworm-arm64")
    assert {"linux-image-cloud-arm64", "grub-efi-arm64-signed"} <= set(one.packages)
    assert not [name for name in one.packages if "amd64" in name]


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"architecture": "armhf"}, "--architecture armhf: images cannot be made for it\n  use amd64 or arm64"),
        ({"architecture": "arm64", "is_bios": True}, "--bios: arm64 boots only by UEFI\n  leave --bios out"),
    ],
)
def test_an_architecture_that_cannot_be_is_refused(work: Workspace, options: dict[str, Any], said: str) -> None:
    with pytest.raises(BuildError) as caught:
        asked(work, given="", **options)
    assert str(caught.value) == said


def test_a_machine_of_another_kind_must_name_the_architecture(work: Workspace, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platform, "machine", lambda: "riscv64")
    with pytest.raises(BuildError, match="add --architecture amd64 or arm64"):
        asked(work, given="")
    assert asked(work, given="", architecture="arm64").architecture == "arm64"


def test_each_file_for_another_architecture_is_refused(work: Workspace) -> None:
    deb, program = make_deb(work.root / "other.deb", "amd64"), work.root / "consul"
    program.write_bytes(elf(62))
    preload = [make_container(work.root / f"{name}.tar", name) for name in ("amd64", "arm64", "386")]
    with pytest.raises(BuildError) as caught:
        asked(
            work,
            architecture="arm64",
            is_bios=True,
            given=f"consul={deb},consul={program}",
            preload=list(map(str, preload)),
        )
    ending = "is for amd64, but the image is for arm64\n  give one for arm64"
    assert str(caught.value).partition("leave --bios out\n")[2] == "\n".join(
        (f"--with consul={deb}: {ending}", f"--with consul={program}: {ending}", f"--preload {preload[0]}: {ending}")
    )


def test_a_program_of_no_known_architecture_is_refused(work: Workspace) -> None:
    (work.root / "consul").write_bytes(elf(8))
    with pytest.raises(BuildError, match="is for another architecture, but the image is for"):
        asked(work, given=f"consul={work.root / 'consul'}")


@pytest.mark.slow
@pytest.mark.needs("fdisk", "qemu-utils")
def test_an_existing_image_decides_on_the_architecture(work: Workspace) -> None:
    raw, base = work.root / "cloud.raw", work.root / "cloud.qcow2"
    with raw.open("wb") as file:
        file.truncate(64 << 20)
    parts = f"label: gpt\nstart=8192, size=2048, type={ROOT_TYPES['arm64']}\n"
    run(["sfdisk", "--quiet", str(raw)], stdin=parts)
    run(["qemu-img", "convert", "-O", "qcow2", str(raw), str(base)])
    for path in (raw, base):
        assert asked(work, suite="", given="", base=str(path)).architecture == "arm64"
    with pytest.raises(BuildError, match="--architecture amd64: --base is an image for arm64\n  leave --architecture"):
        asked(work, suite="", given="", base=str(base), architecture="amd64")
    # Its root has Linux's general type.
    run(["sfdisk", "--quiet", str(raw)], stdin="label: gpt\nstart=8192, size=2048\n")
    assert asked(work, suite="", given="", base=str(raw)).architecture == own_architecture()
