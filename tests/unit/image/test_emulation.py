"""Programs of another architecture run for a build alone: the machine's own registrations stay as they are."""

import os
import platform
from pathlib import Path

import pytest

from consul_docker_host.core.architectures import ELF_MACHINES, architecture_of, own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.image import emulation
from consul_docker_host.image.emulation import (
    EXITS,
    PACKAGE,
    QEMU_NAMES,
    emulating,
    is_missing,
    registration_of,
    runs,
    smallest_program,
)

(OTHER,) = set(EXITS) - {own_architecture()}
KERNEL = tuple(int(part) for part in os.uname().release.split(".")[:2])
# The first Linux that registers for a user namespace alone.
OWN_REGISTRATIONS = (6, 7)


@pytest.mark.slow
@pytest.mark.needs("root", "qemu-user-static")
def test_the_smallest_program_is_one_of_its_architecture(tmp_path: Path) -> None:
    for architecture in EXITS:
        (tmp_path / architecture).write_bytes(smallest_program(architecture))
        assert architecture_of(tmp_path / architecture) == architecture
    assert runs(own_architecture())


def test_this_machine_s_own_programs_need_nothing(tmp_path: Path) -> None:
    with emulating(own_architecture(), tmp_path / "place") as emulated:
        assert emulated == ()
    assert not is_missing(own_architecture())


@pytest.mark.parametrize(
    ("in_apt", "package"),
    [
        (["qemu-user-binfmt", "qemu-user-static"], "qemu-user-static"),
        (["qemu-user-binfmt"], "qemu-user-binfmt"),
        ([], "qemu-user-static"),
    ],
)
def test_the_remedy_names_a_package_that_apt_has(monkeypatch, in_apt, package):
    monkeypatch.setattr(emulation, "offered", lambda *names: [name for name in names if name in in_apt])
    assert emulation.emulators_package() == package


def test_only_an_emulator_that_works_in_any_root_counts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(emulation, "REGISTRATIONS", tmp_path)
    monkeypatch.setattr(emulation, "runs", lambda *_: False)
    monkeypatch.setattr(emulation, "offered", lambda *names: names)
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    file = tmp_path / "qemu-aarch64.conf"
    assert registration_of("arm64") is None
    file.write_text(r":qemu-aarch64:M::\x7fELF:\xff:/usr/libexec/F/aarch64:OP")
    assert registration_of("arm64") is None
    with (
        pytest.raises(BuildError, match=f"not installed: {PACKAGE}\n  apt-get install {PACKAGE}"),
        emulating("arm64", tmp_path / "x"),
    ):
        pass
    file.write_text(r":qemu-aarch64:M::\x7fELF:\xff:/usr/libexec/F/aarch64:OPF")
    assert registration_of("arm64") == file


@pytest.fixture
def registration(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Give the registration of an emulator, on a machine that has none itself; the emulator only exits with 0."""
    emulator, file = tmp_path / "emulator", tmp_path / f"qemu-{QEMU_NAMES[OTHER]}.conf"
    emulator.write_bytes(smallest_program(own_architecture()))
    emulator.chmod(0o755)
    (code,) = (number for number, name in ELF_MACHINES.items() if name == OTHER)
    # The architecture's number is at offset 18 of a program.
    file.write_text(rf":other:M:18:\x{code:02x}\x00::{emulator}:F" + "\n")
    monkeypatch.setattr(emulation, "REGISTRATIONS", tmp_path)
    monkeypatch.setattr(emulation, "runs", lambda name, emulated=(): bool(emulated) and runs(name, emulated))
    return file


@pytest.mark.slow
@pytest.mark.needs("root", "qemu-user-static")
@pytest.mark.usefixtures("registration")
def test_an_emulator_is_registered_for_those_who_enter_and_for_nobody_else(tmp_path: Path) -> None:
    own = runs(OTHER)
    if KERNEL < OWN_REGISTRATIONS:
        with pytest.raises(BuildError, match="systemctl restart systemd-binfmt"), emulating(OTHER, tmp_path / "place"):
            pass
        return
    with emulating(OTHER, tmp_path / "place") as emulated:
        assert runs(OTHER, emulated)
        assert runs(OTHER) == own
        ids = run([*emulated, "sh", "-c", "id -u; cat /proc/self/uid_map"]).stdout.split()
        assert ids[:3] == ["0", "0", "0"]
        holder = Path(emulated[1].removeprefix("--user=")).parents[1]
        assert holder.is_dir()
    assert not holder.exists()
    assert str(tmp_path) not in Path("/proc/self/mountinfo").read_text()


@pytest.mark.needs("root")
def test_an_emulator_that_cannot_be_registered_is_an_error_with_the_reason(tmp_path: Path, registration: Path) -> None:
    registration.write_text(registration.read_text().replace("emulator", "nowhere"))
    with (
        pytest.raises(BuildError, match=rf"(?s)cannot run programs for {OTHER}: .+\n  before Linux 6\.7"),
        emulating(OTHER, tmp_path / "place"),
    ):
        pass
