"""Run programs of another architecture by QEMU's user emulation, without changing this machine.

The kernel starts an emulator for every program whose first bytes are registered (binfmt_misc). Where the machine has no
such registration, a user namespace of the build gets one of its own. That needs Linux 6.7:
https://git.kernel.org/linus/21ca59b365c0
"""

import contextlib
import struct
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.core.architectures import ELF, ELF_MACHINES, own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.programs import offered
from consul_docker_host.core.run import run, start
from consul_docker_host.image.root import SCRIPTS, WITH_US

# Contains the emulators as static programs and their registrations.
PACKAGE = "qemu-user-static"
# Replaces it after Debian 13. Up to Debian 12, the emulators of this one are not static.
_SUCCESSOR = "qemu-user-binfmt"
REGISTRATIONS = Path("/usr/lib/binfmt.d")
# Architecture -> QEMU's name for it.
QEMU_NAMES = {"amd64": "x86_64", "arm64": "aarch64"}
# Architecture -> the machine code of exit(0).
EXITS = {
    "amd64": bytes.fromhex("31ff b83c000000 0f05"),
    "arm64": bytes.fromhex("000080d2 a80b80d2 010000d4"),
}
LOADED_AT = 0x10000
HEADERS = 64 + 56
EMULATE = SCRIPTS / "emulate.sh"
OPEN_SECONDS = 30.0


def emulators_package() -> str:
    """Return the name that the package with the emulators has on this machine."""
    return next(iter(offered(PACKAGE, _SUCCESSOR)), PACKAGE)


def smallest_program(architecture: str) -> bytes:
    """Return a program for Linux that exits with 0 and needs no file but its own."""
    code = EXITS[architecture]
    machine = next(number for number, name in ELF_MACHINES.items() if name == architecture)
    ident = ELF + bytes([2, 1, 1])  # 64 bits, little endian, the format's only version
    begin, size = LOADED_AT + HEADERS, HEADERS + len(code)
    head = struct.pack("<16sHHIQQQIHHHHHH", ident, 2, machine, 1, begin, 64, 0, 0, 64, 56, 1, 0, 0, 0)
    segment = struct.pack("<IIQQQQQQ", 1, 5, 0, LOADED_AT, LOADED_AT, size, size, 0x1000)
    return head + segment + code


def runs(architecture: str, emulated: tuple[str, ...] = ()) -> bool:
    """Return whether programs of this architecture run in a root that contains no emulator."""
    with tempfile.TemporaryDirectory(prefix="emulation-") as folder:
        program = Path(folder, "program")
        program.write_bytes(smallest_program(architecture))
        program.chmod(0o755)
        return run([*emulated, "chroot", folder, "/program"], check=False).returncode == 0


def registration_of(architecture: str) -> Path | None:
    """Return the distribution's registration of an emulator that works in any root; None if it is not installed."""
    path = REGISTRATIONS / f"qemu-{QEMU_NAMES[architecture]}.conf"
    # With the flag F the kernel opens the emulator at once, so that no root has to contain it.
    has_flag = path.is_file() and "F" in path.read_text().strip().rpartition(":")[2]
    return path if has_flag else None


def is_missing(architecture: str) -> bool:
    """Return whether this machine has no means to run programs of this architecture."""
    return architecture != own_architecture() and registration_of(architecture) is None and not runs(architecture)


@contextlib.contextmanager
def emulating(architecture: str, folder: Path) -> Iterator[tuple[str, ...]]:
    """Yield the words that run a command among programs of this architecture; none if this machine runs them itself.

    ``folder`` is created for the time of the block.
    """
    if architecture == own_architecture() or runs(architecture):
        yield ()
        return
    registration = registration_of(architecture)
    if registration is None:
        package = emulators_package()
        raise BuildError(f"not installed: {package}", hint=f"apt-get install {package}")
    folder.mkdir()
    log = folder / "log"
    argv = [*WITH_US, "unshare", "--user", "--mount", "--propagation", "private", "--", "sh", str(EMULATE)]
    holder = start([*argv, str(folder), str(registration)], log=log)
    try:
        map_users(holder.pid)
        deadline = time.monotonic() + OPEN_SECONDS
        while holder.poll() is None and not (folder / "ready").exists() and time.monotonic() < deadline:
            time.sleep(0.02)
        emulated = ("nsenter", f"--user=/proc/{holder.pid}/ns/user", "--")
        if not (folder / "ready").exists() or not runs(architecture, emulated):
            reason = log.read_text(errors="replace").strip() or "its programs do not run"
            hint = (
                "before Linux 6.7 the machine itself must register the emulator: systemctl restart systemd-binfmt; "
                f"for a container, install {emulators_package()} on its host"
            )
            raise BuildError(f"this machine cannot run programs for {architecture}: {reason}", hint=hint)
        yield emulated
    finally:
        holder.kill()
        holder.wait(timeout=20)


def map_users(process: int) -> None:
    """Give the new user namespace of a process the users and groups of this one, as soon as it exists."""
    place, own = Path(f"/proc/{process}"), Path("/proc/self/ns/user").readlink()
    deadline = time.monotonic() + OPEN_SECONDS
    with contextlib.suppress(OSError):  # the process has ended, and its output says why
        while (place / "ns/user").readlink() == own and time.monotonic() < deadline:
            time.sleep(0.01)
        for name in ("gid_map", "uid_map"):
            # A line has the first ID in the namespace, the same ID outside, and how many follow.
            extents = [line.split() for line in Path("/proc/self", name).read_text(encoding="ascii").splitlines()]
            lines = [f"{first} {first} {count}\n" for first, _, count in extents]
            (place / name).write_text("".join(lines), encoding="ascii")
