"""The boot test of an image: how QEMU boots its copy, what a first boot is given, and what is made of what it shows."""

import base64
import json
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image import boot_test
from consul_docker_host.image.boot_test import LINE, Machine, boot_to_end, cloud_config, missing_emulator, write_seed
from tests.unit.image.test_disk import REQUEST

DISK, SEED = Path("/x/disk.qcow2"), Path("/x/seed.img")
# The last line of Linux 6.12 in QEMU 7.2, which goes on running.
PANIC = "[   14.118447] ---[ end Kernel panic - not syncing: Fatal exception in interrupt ]---"


def test_a_machine_boots_without_a_way_out_and_reads_the_seed_alone() -> None:
    argv = Machine(architecture="amd64").argv(Path("/x"), DISK, SEED)
    assert argv[:6] == ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--"]
    assert "qemu-system-x86_64" in argv
    assert f"file={SEED},format=raw,if=virtio,readonly=on" in argv
    assert [word for word in argv if "OVMF_CODE" in word and "readonly=on" in word]


def test_an_emulated_processor_lacks_the_instruction_that_qemu_7_gets_wrong():
    argv = Machine(architecture="amd64").argv(Path("/x"), DISK, SEED)
    assert argv[argv.index("-cpu") + 1] == "qemu64,cx16=off"


def test_bios_has_no_firmware_files_and_kvm_is_the_host_s_processor() -> None:
    argv = Machine(architecture="amd64", is_bios=True, is_emulated=False).argv(Path("/x"), DISK, SEED)
    assert not [word for word in argv if "pflash" in word]
    assert (argv[argv.index("-accel") + 1], argv[argv.index("-cpu") + 1]) == ("kvm", "host")
    assert "-smbios" not in argv


@pytest.mark.parametrize(
    ("architecture", "is_emulated", "cores", "processors"),
    [("amd64", True, 16, "1"), ("arm64", True, 16, "1"), ("amd64", False, 1, "1"), ("amd64", False, 16, "2")],
)
def test_only_kvm_gets_a_second_processor(monkeypatch, architecture, is_emulated, cores, processors):
    monkeypatch.setattr("os.sched_getaffinity", lambda _: set(range(cores)))
    argv = Machine(architecture=architecture, is_emulated=is_emulated).argv(Path("/x"), DISK, SEED)
    assert argv[argv.index("-smp") + 1] == processors


def test_what_is_missing_to_boot_an_image_is_named_by_its_packages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(boot_test, "find_program", lambda _: None)
    monkeypatch.setitem(boot_test.EMULATORS, "arm64", ("qemu-system-aarch64", "virt", "/nowhere/code.fd", ""))
    assert missing_emulator("arm64") == {"qemu-system-arm", "qemu-efi-aarch64"}
    monkeypatch.setattr(boot_test, "find_program", Path)
    assert missing_emulator("arm64") == {"qemu-efi-aarch64"}


def test_files_reach_a_first_boot_without_any_quoting() -> None:
    text = "#!/bin/sh\necho '\"$x\"'\n"
    config = cloud_config({"/run/a": text}, ["echo one"])
    (file,) = config["write_files"]
    assert base64.b64decode(file["content"]).decode() == text
    assert config["runcmd"] == [["sh", "-c", "echo one"]]


@pytest.mark.slow
@pytest.mark.needs("dosfstools", "mtools", "qemu-utils", "ovmf")
def test_a_seed_is_a_disk_that_nocloud_reads(tmp_path: Path) -> None:
    seed = tmp_path / "seed.img"
    write_seed(seed, name="proof", user_data=["#cloud-config\n{}\n", {"runcmd": []}])
    user = run(["mtype", "-i", str(seed), "::/user-data"]).stdout
    first, _, rest = user.partition("\n")
    assert first == "#cloud-config-archive"
    assert [part["content"] for part in json.loads(rest)] == ["#cloud-config\n{}\n", '#cloud-config\n{"runcmd": []}']
    assert "instance-id: proof" in run(["mtype", "-i", str(seed), "::/meta-data"]).stdout
    assert list(tmp_path.iterdir()) == [seed]


def boot_with(text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, console="the console's last line") -> None:
    """Judge an image whose guest writes this text to its port."""
    image = tmp_path / "x.raw"
    image.write_bytes(bytes(1 << 20))

    def booted(_: object, folder: Path, *, total: int, seconds: float) -> None:
        assert seconds == boot_test.BOOT_SECONDS
        assert total >= 10, "as many as the script has"
        (folder / "report").write_text(text)
        boot_test.show_checks(folder / "report", 0, 2)
        (folder / "console.log").write_text(f"{console}\n")

    monkeypatch.setattr(boot_test, "boot_to_end", booted)
    monkeypatch.setattr("shutil.copyfile", lambda *_: None)
    boot_test.run_boot_test(Workspace(), REQUEST, image, scratch=tmp_path, is_emulated=True)


@pytest.mark.slow
@pytest.mark.needs("dosfstools", "mtools", "qemu-utils", "ovmf")
def test_an_image_that_keeps_every_promise_is_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    boot_with("proof: ok one\r\nproof: skipped two: no image\nproof: end\n", tmp_path, monkeypatch)
    assert [line.split() for line in capsys.readouterr().out.splitlines() if line.startswith("  ")] == [
        ["1", "of", "2:", "ok", "one"],
        ["2", "of", "2:", "skipped", "two:", "no", "image"],
    ]


@pytest.mark.slow
@pytest.mark.needs("dosfstools", "mtools", "qemu-utils", "ovmf")
def test_a_broken_promise_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(BuildError, match=r"1 of 2 checks failed\n    two: why$"):
        boot_with("proof: ok one\nproof: broken two: why\nproof: end\n", tmp_path, monkeypatch)


@pytest.mark.slow
@pytest.mark.needs("dosfstools", "mtools", "qemu-utils", "ovmf")
def test_a_boot_that_never_ends_shows_its_console(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(BuildError, match="the console's last line"):
        boot_with("proof: ok one\n", tmp_path, monkeypatch)


@pytest.mark.slow
@pytest.mark.needs("dosfstools", "mtools", "qemu-utils", "ovmf")
@pytest.mark.parametrize(("builder", "remedy"), [("amd64", "try again, or add --accel kvm"), ("arm64", "try again")])
def test_a_panic_is_named_with_what_to_do(tmp_path, monkeypatch, builder, remedy):
    """KVM boots only images of the builder's own architecture, and this image is for amd64."""
    monkeypatch.setattr(boot_test, "own_architecture", lambda: builder)
    with pytest.raises(BuildError, match="Fatal exception in interrupt") as raised:
        boot_with("", tmp_path, monkeypatch, console=PANIC)
    assert raised.value.hint == f"its kernel panicked; emulation can cause that, so {remedy}"


@pytest.mark.parametrize(
    ("console", "pause", "goes_on"), [(PANIC, 20, False), ("[ 0.0] Command line: ro panic=30", 1, True)]
)
def test_a_machine_is_not_waited_for_once_its_kernel_has_halted(tmp_path, console, pause, goes_on):
    guest = f"cd {tmp_path}; echo '{console}' >console.log; for _ in $(seq {pause}); do sleep 1; done; touch went-on"
    boot_to_end(["sh", "-c", guest], tmp_path, total=1)
    assert (tmp_path / "went-on").exists() == goes_on


def test_a_line_of_the_boot_test_is_a_state_and_what_was_shown() -> None:
    assert LINE.findall("noise\nproof: ok a b\r\nproof: end\n") == [("ok", "a b")]


def test_a_machine_that_does_not_end_is_killed_when_its_time_is_over(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(boot_test, "BOOT_SECONDS", 0.5)
    boot_to_end(["sh", "-c", f"echo $$ >{tmp_path}/pid; exec sleep 60"], tmp_path, total=1)
    assert not Path("/proc", (tmp_path / "pid").read_text().strip()).exists()


def test_each_check_is_shown_once_and_as_soon_as_it_is_there(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    report = tmp_path / "report"
    shown = boot_test.show_checks(report, 0, 3)
    for text in ("proof: ok one\nproof: bro", "proof: ok one\nproof: broken two: why\n"):
        report.write_text(text)
        shown = boot_test.show_checks(report, shown, 3)
    assert capsys.readouterr().out == "  1 of 3: ok        one\n  2 of 3: broken    two: why\n"
