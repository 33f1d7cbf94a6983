"""Disks: where the parts lie, that the same content gives the same numbers, and that real tools find them whole."""

import dataclasses
import json
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.disk import ALIGNED, SECTOR, Layout, convert, place_boot_files, plan_layout, write_disk
from consul_docker_host.image.request import ImageFormat, Request
from consul_docker_host.image.root import Root

pytestmark = pytest.mark.slow

EPOCH = 1_700_000_000
REQUEST = Request(
    suite="bookworm",
    architecture="amd64",
    format=ImageFormat.RAW,
    size=256 * ALIGNED,
    esp=64 * ALIGNED,
    packages=(),
    debs=(),
    preload=(),
    mirrors=(),
    is_bios=False,
)


def with_bios() -> Request:
    return dataclasses.replace(REQUEST, packages=("grub-pc-bin",))


def test_a_disk_with_the_loader_for_a_bios_has_a_partition_for_it() -> None:
    assert (plan_layout(with_bios(), "a").bios, plan_layout(REQUEST, "a").bios) == (ALIGNED, 0)


@pytest.mark.parametrize("request_", [REQUEST, with_bios()], ids=["UEFI", "BIOS too"])
def test_parts_follow_each_other_and_leave_room_for_both_tables(request_: Request) -> None:
    layout = plan_layout(request_, "a")
    assert layout.esp == layout.bios + ALIGNED
    assert layout.root == layout.esp + layout.esp_size
    assert layout.root + layout.root_size + ALIGNED == layout.size


def test_numbers_follow_from_the_content() -> None:
    assert plan_layout(REQUEST, "a") == plan_layout(REQUEST, "a")
    assert plan_layout(REQUEST, "a").root_id != plan_layout(REQUEST, "b").root_id
    assert len({plan_layout(REQUEST, "a").disk_id, plan_layout(REQUEST, "a").esp_id}) == 2


def small_root(folder: Path) -> Path:
    """Make a root that has what a disk takes from it, and nothing that boots."""
    for name in ("usr/lib/shim/shimx64.efi.signed", "usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(name.encode() * 1000)
    (folder / "etc").mkdir()
    return folder


def made(folder: Path, name: str) -> tuple[Path, Layout]:
    tree = small_root(folder / name)
    layout = plan_layout(REQUEST, "a")
    place_boot_files(Workspace(root=ROOT), REQUEST, tree, layout)
    raw = folder / f"{name}.raw"
    write_disk(REQUEST, Root(tree=tree, inside=tree), layout, raw, epoch=EPOCH)
    return raw, layout


@pytest.mark.parametrize(("architecture", "is_named"), [("amd64", True), ("arm64", False)])
def test_the_serial_port_is_named_where_every_machine_has_the_same(
    tmp_path: Path, architecture: str, is_named: bool
) -> None:
    request = dataclasses.replace(REQUEST, architecture=architecture)
    place_boot_files(Workspace(root=ROOT), request, tmp_path, plan_layout(request, "a"))
    text = (tmp_path / "boot/grub/grub.cfg").read_text()
    assert ("console=ttyS0" in text, "custom.cfg" in text) == (is_named, is_named)
    assert text.count(" ro\n") == (not is_named)


@pytest.mark.parametrize(
    ("architecture", "platform", "marker"),
    [("amd64", "i386-pc", "etc/grub.d/enable_cloud"), ("arm64", "arm64-efi", "boot/grub/arm64-efi/core.efi")],
)
def test_grub_has_its_modules_and_the_file_by_which_its_package_upgrades_it(tmp_path, architecture, platform, marker):
    request = dataclasses.replace(REQUEST, architecture=architecture)
    (tmp_path / "usr/lib/grub" / platform).mkdir(parents=True)
    (tmp_path / "usr/lib/grub" / platform / "gzio.mod").write_text("module")
    place_boot_files(Workspace(root=ROOT), request, tmp_path, plan_layout(request, "a"))
    assert (tmp_path / "boot/grub" / platform / "gzio.mod").read_text() == "module"
    assert (tmp_path / marker).stat().st_mode & 0o777 == 0o644


def test_the_menu_does_not_load_the_module_that_secure_boot_refuses(tmp_path):
    (tmp_path / "etc/grub.d").mkdir(parents=True)
    (tmp_path / "etc/grub.d/25_bli").touch(mode=0o755)
    place_boot_files(Workspace(root=ROOT), REQUEST, tmp_path, plan_layout(REQUEST, "a"))
    assert (tmp_path / "etc/grub.d/25_bli").stat().st_mode & 0o111 == 0


def test_the_user_s_own_additions_to_the_menu_stay(tmp_path):
    (tmp_path / "boot/grub").mkdir(parents=True)
    (tmp_path / "boot/grub/custom.cfg").write_text("mine")
    place_boot_files(Workspace(root=ROOT), REQUEST, tmp_path, plan_layout(REQUEST, "a"))
    assert (tmp_path / "boot/grub/custom.cfg").read_text() == "mine"


@pytest.mark.needs("qemu-utils")
def test_a_compressed_qcow2_is_smaller_and_has_the_same_content(tmp_path):
    raw, plain, small = tmp_path / "raw", tmp_path / "plain", tmp_path / "small"
    raw.write_bytes(b"text" * ALIGNED)
    convert(raw, plain, ImageFormat.QCOW2)
    convert(raw, small, ImageFormat.QCOW2, is_compressed=True)
    assert small.stat().st_size < plain.stat().st_size / 4
    run(["qemu-img", "compare", str(raw), str(small)])


@pytest.mark.needs("fdisk", "e2fsprogs", "dosfstools", "mtools", "qemu-utils")
def test_real_tools_find_the_disk_whole(tmp_path: Path) -> None:
    raw, layout = made(tmp_path, "one")
    table = json.loads(run(["sfdisk", "--json", str(raw)]).stdout)["partitiontable"]
    assert [part["start"] * SECTOR for part in table["partitions"]] == [layout.esp, layout.root]
    assert [part["uuid"] for part in table["partitions"]] == [layout.esp_id.upper(), layout.root_id.upper()]
    assert "No errors" in run(["sfdisk", "--verify", str(raw)]).output
    root, esp = tmp_path / "root.ext4", tmp_path / "esp.vfat"
    data = raw.read_bytes()
    root.write_bytes(data[layout.root : layout.root + layout.root_size])
    esp.write_bytes(data[layout.esp : layout.esp + layout.esp_size])
    run(["e2fsck", "-f", "-n", str(root)])
    run(["fsck.vfat", "-n", str(esp)])
    assert f"UUID={layout.root_id}" in run(["debugfs", "-R", "cat /etc/fstab", str(root)]).stdout
    assert layout.esp_uuid in run(["debugfs", "-R", "cat /etc/fstab", str(root)]).stdout
    assert layout.esp_uuid in run(["mdir", "-i", str(esp), "::/"]).stdout
    assert layout.root_id in run(["mtype", "-i", str(esp), "::/EFI/debian/grub.cfg"]).stdout
    loader = run(["mdir", "-b", "-i", str(esp), "::/EFI/BOOT"]).stdout.split()
    assert loader == ["::/EFI/BOOT/BOOTX64.EFI", "::/EFI/BOOT/grubx64.efi"]


@pytest.mark.needs("fdisk", "e2fsprogs", "dosfstools", "mtools", "qemu-utils")
def test_nothing_of_the_making_stays_beside_the_disk(tmp_path: Path) -> None:
    made(tmp_path, "one")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["one", "one.raw"]
