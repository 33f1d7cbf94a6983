"""What a machine must have to build an image: everything that is missing is named at once, with its packages."""

import dataclasses
import os
import platform
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.image import boot_test, emulation, machine
from consul_docker_host.image.machine import check_machine
from consul_docker_host.image.request import ImageFormat
from tests.unit.image.test_disk import REQUEST


@pytest.fixture(autouse=True)
def _own_architecture(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")


def test_a_machine_lacks_several_things_at_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(machine, "find_program", lambda _: None)
    monkeypatch.setattr(machine, "FREE_SPACE", 1 << 62)
    with pytest.raises(BuildError, match=r"(?s)needs root.*\nnot installed: .*\nno space left: "):
        check_machine(REQUEST, tmp_path)


def test_a_machine_that_cannot_make_it_says_why(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(BuildError, match=r"needs root: its files belong to root\n  run: sudo"):
        check_machine(REQUEST, tmp_path)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(machine, "find_program", lambda name: None if name == "mcopy" else Path(name))
    with pytest.raises(BuildError, match=r"not installed: mtools\n  apt-get install mtools"):
        check_machine(REQUEST, tmp_path)
    monkeypatch.setattr(machine, "find_program", Path)
    monkeypatch.setattr(machine, "FREE_SPACE", 1 << 60)
    with pytest.raises(BuildError, match="no space left"):
        check_machine(REQUEST, tmp_path)


def test_a_tar_needs_no_tools_of_disks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(machine, "find_program", lambda name: None if name in machine.DISK_TOOLS else Path(name))
    check_machine(dataclasses.replace(REQUEST, format=ImageFormat.TAR), tmp_path)


FOREIGN = dataclasses.replace(REQUEST, architecture="arm64")


@pytest.mark.slow
@pytest.mark.needs("root", "mmdebstrap", "fdisk", "e2fsprogs", "dosfstools", "mtools", "qemu-utils")
def test_all_that_another_architecture_needs_is_in_one_command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(emulation, "REGISTRATIONS", tmp_path)
    monkeypatch.setattr(emulation, "runs", lambda _: False)
    monkeypatch.setattr(emulation, "offered", lambda *names: names)
    monkeypatch.setattr(boot_test, "EMULATORS", {"arm64": ("no-such-qemu", "virt", str(tmp_path / "none"), "")})
    with pytest.raises(BuildError) as caught:
        check_machine(FOREIGN, tmp_path, has_boot_test=True)
    assert str(caught.value) == (
        "not installed: qemu-efi-aarch64 (for the boot test), qemu-system-arm (for the boot test), qemu-user-static\n"
        "  apt-get install qemu-efi-aarch64 qemu-system-arm qemu-user-static"
    )
    with pytest.raises(BuildError, match=r"not installed: qemu-user-static\n  apt-get install qemu-user-static$"):
        check_machine(FOREIGN, tmp_path)
    monkeypatch.setattr(emulation, "runs", lambda _: True)
    with pytest.raises(BuildError, match=r"install qemu-efi-aarch64 qemu-system-arm, or use --no-proof and test"):
        check_machine(FOREIGN, tmp_path, has_boot_test=True)


@pytest.mark.slow
@pytest.mark.needs("root", "mmdebstrap", "fdisk", "e2fsprogs", "dosfstools", "mtools", "qemu-utils")
def test_a_processor_boots_no_other_architecture_by_itself(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machine, "is_missing", lambda _: False)
    monkeypatch.setattr(machine, "missing_emulator", lambda _: set())
    with pytest.raises(BuildError, match="--accel kvm: this machine cannot boot an image for arm64 by it"):
        check_machine(FOREIGN, tmp_path, has_boot_test=True, is_emulated=False)
    check_machine(FOREIGN, tmp_path, has_boot_test=True)
