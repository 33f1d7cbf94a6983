"""Boot-test an image before the build succeeds: a copy boots by its own boot loader, with data for its first boot.

packaging/images/boot-test.sh checks the running copy and reports to this process; the image itself is only read.
"""

import base64
import json
import os
import re
import shlex
import shutil
import tempfile
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say, stage
from consul_docker_host.core.run import find_program, run, start
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.request import Request
from consul_docker_host.snippets.cloudinit import APPEND

# A machine that is busy with other work emulates a boot at a fifth of its speed.
BOOT_SECONDS = 1800.0
# So long boot_test_applications.py waits for the units of a round, before and again after the round's boot.
WORK_SECONDS = 1800.0
MEMORY_MIB, APPLICATIONS_MIB = 1024, 3072
GROWN_GIB = 1
LINE = re.compile(r"proof: (ok|broken|skipped) (.*?)\r?$", re.MULTILINE)
# A check of the script that runs in the machine.
CHECK = re.compile(r"^\s*check ['\"]", re.MULTILINE)
TAIL = 25
# Linux prints this when it halts for good. QEMU does not end then.
_HALTED = "---[ end Kernel panic"
SCRIPTS = ("boot-test.sh", "boot_test_answers.py", "first-boot.sh")
# These are needed at later boots too.
LASTING, LASTING_SCRIPTS = "/var/lib/proof", ("boot-test-end.sh", "boot_test_applications.py")
# QEMU translates a library again for each address that it is loaded at. systemd applies this to one boot of the copy.
FIXED_ADDRESSES = "type=11,value=io.systemd.credential:sysctl.extra=kernel.randomize_va_space=0"
# In QEMU 7.2, cmpxchg16b can leave a pointer in the flags, and Linux then panics. Linux does without that instruction.
AMD64_CPU = "qemu64,cx16=off"
# Architecture -> QEMU's program, its machine, and the paths of Debian's firmware (code, variables).
EMULATORS = {
    "amd64": ("qemu-system-x86_64", "q35", "/usr/share/OVMF/OVMF_CODE_4M.fd", "/usr/share/OVMF/OVMF_VARS_4M.fd"),
    "arm64": ("qemu-system-aarch64", "virt", "/usr/share/AAVMF/AAVMF_CODE.fd", "/usr/share/AAVMF/AAVMF_VARS.fd"),
}
# Architecture -> the packages of the program and of the firmware.
PACKAGES = {"amd64": ("qemu-system-x86", "ovmf"), "arm64": ("qemu-system-arm", "qemu-efi-aarch64")}


@dataclass(frozen=True, slots=True, kw_only=True)
class Machine:
    """The virtual machine that boots the copy; ``is_emulated``: without hardware virtualisation (KVM)."""

    architecture: str
    is_bios: bool = False
    is_emulated: bool = True
    memory_mib: int = MEMORY_MIB

    def argv(self, folder: Path, disk: Path, seed: Path) -> list[str]:
        """Return QEMU's command; ``disk`` (qcow2) is written to, ``seed`` has the data of the first boot."""
        program, machine_type, code, _ = EMULATORS[self.architecture]
        if self.is_emulated:
            # In QEMU 7.2, a second processor can run old code after the first has patched it, and Linux then panics.
            accelerator, model, processors = "tcg", AMD64_CPU if self.architecture == "amd64" else "cortex-a72", 1
        else:
            # Two processors that share one core spend their time waiting for each other.
            accelerator, model, processors = "kvm", "host", min(2, len(os.sched_getaffinity(0)))
        # In an empty network of its own the guest has an address, a router and a name server, but reaches nothing else.
        argv = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--"]
        argv += [program, "-machine", machine_type, "-accel", accelerator, "-cpu", model, "-smp", str(processors)]
        argv += ["-m", str(self.memory_mib), "-nodefaults", "-display", "none"]
        if self.is_emulated:
            argv += ["-smbios", FIXED_ADDRESSES]
        if not self.is_bios:
            argv += ["-drive", f"if=pflash,format=raw,unit=0,readonly=on,file={code}"]
            argv += ["-drive", f"if=pflash,format=raw,unit=1,file={folder / 'vars.fd'}"]
        argv += ["-drive", f"file={disk},format=qcow2,if=virtio,cache=unsafe"]
        argv += ["-drive", f"file={seed},format=raw,if=virtio,readonly=on"]
        argv += ["-netdev", "user,id=net", "-device", "virtio-net-pci,netdev=net,romfile="]
        argv += ["-device", "virtio-rng-pci", "-serial", "chardev:console"]
        argv += ["-chardev", f"file,id=console,append=on,path={folder / 'console.log'}"]
        # The report needs a port of its own, because a login prompt hangs up other programs that write to the console.
        argv += ["-device", "virtio-serial-pci", "-chardev", f"file,id=proof,append=on,path={folder / 'report'}"]
        return [*argv, "-device", "virtserialport,chardev=proof,name=proof"]


def missing_emulator(architecture: str) -> set[str]:
    """Return the packages that are missing on this machine to boot an image of this architecture."""
    program, _, code, _ = EMULATORS[architecture]
    has_each = (find_program(program) is not None, Path(code).exists())
    return {package for package, is_there in zip(PACKAGES[architecture], has_each, strict=True) if not is_there}


def cloud_config(files: Mapping[str, str], commands: Sequence[str]) -> dict[str, Any]:
    """Return a cloud-config that writes scripts and runs commands of a shell."""
    # Contents are written in base64, so that nothing in them needs quoting.
    written = [
        {"path": path, "content": base64.b64encode(text.encode()).decode(), "encoding": "b64", "permissions": "0755"}
        for path, text in files.items()
    ]
    return {"merge_how": APPEND, "write_files": written, "runcmd": [["sh", "-c", command] for command in commands]}


def write_seed(seed: Path, *, name: str, user_data: Sequence[str | dict[str, Any]]) -> None:
    """Write the cloud-configs of a first boot in NoCloud's format: a small disk named CIDATA."""
    # JSON is YAML.
    texts = [part if isinstance(part, str) else f"#cloud-config\n{json.dumps(part)}" for part in user_data]
    archive = [{"type": "text/cloud-config", "content": text} for text in texts]
    with tempfile.TemporaryDirectory(dir=seed.parent) as folder:
        user, meta = Path(folder, "user-data"), Path(folder, "meta-data")
        user.write_text(f"#cloud-config-archive\n{json.dumps(archive)}\n")
        meta.write_text(f"instance-id: {name}\nlocal-hostname: {name}\n")
        run(["mkfs.vfat", "-C", "-n", "CIDATA", str(seed), str(2048 + user.stat().st_size // 1024)])
        run(["mcopy", "-i", str(seed), str(user), str(meta), "::/"])


def run_boot_test(work: Workspace, request: Request, image: Path, *, scratch: Path, is_emulated: bool) -> None:
    """Boot the image and print its checks; raise BuildError if one fails."""
    folder = Path(tempfile.mkdtemp(prefix="proof-", dir=scratch))
    trial = request.trial
    memory = APPLICATIONS_MIB if trial.rounds else MEMORY_MIB
    machine = Machine(
        architecture=request.architecture, is_bios=request.is_bios, is_emulated=is_emulated, memory_mib=memory
    )
    disk = folder / "disk.qcow2"
    # Docker unpacks an archive, which may be compressed, and then its layers.
    loaded = 6 * sum(path.stat().st_size for path in request.preload)
    size = f"{((request.size + loaded) >> 30) + GROWN_GIB}G"
    backing = ("-b", str(image.resolve()), "-F", request.format.disk)
    run(["qemu-img", "create", "-q", "-f", "qcow2", *backing, str(disk), size])
    if not request.is_bios:
        shutil.copyfile(EMULATORS[request.architecture][3], folder / "vars.fd")
    write_seed(folder / "seed.img", name="proof", user_data=[first_boot(work, request)])
    total = len(CHECK.findall(text_of(work.packaging / "images" / "boot-test.sh"))) + trial.checks
    lines = (f"proof: skipped {name}: not tested, because test.needs_network names it\n" for name in trial.left_out)
    (folder / "report").write_text("".join(lines))
    seconds = BOOT_SECONDS + (BOOT_SECONDS + 2 * WORK_SECONDS) * len(trial.rounds)
    with stage(f"booting {image.name}"):
        boot_to_end(machine.argv(folder, disk, folder / "seed.img"), folder, total=total, seconds=seconds)
    report = text_of(folder / "report")
    checks = LINE.findall(report)
    if "proof: end" not in report:
        console = text_of(folder / "console.log") or text_of(folder / "qemu.log")
        tail = "\n".join("    " + line for line in console.splitlines()[-TAIL:])
        hint = "see its console above"
        if is_emulated and _HALTED in console:
            hint = "its kernel panicked; emulation can cause that, so try again"
            if request.architecture == own_architecture():
                hint += ", or add --accel kvm"
        raise BuildError(f"{image.name}: did not finish its boot test\n{tail}", hint=hint)
    if broken := [check for state, check in checks if state == "broken"]:
        causes = "".join(f"\n    {check}" for check in broken)
        invented = " ".join(trial.invented)
        hint = invented and f"these have throwaway values, unless test.variables sets them: {invented}"
        raise BuildError(f"{image.name}: {len(broken)} of {len(checks)} checks failed{causes}", hint=hint)


def first_boot(work: Workspace, request: Request) -> dict[str, Any]:
    """Return the cloud-config that starts the test. Its values reach only the copy, never the image."""
    trial, source = request.trial, work.packaging / "images"
    files = {f"/run/{name}": (source / name).read_text() for name in SCRIPTS}
    files |= {f"{LASTING}/{name}": (source / name).read_text() for name in LASTING_SCRIPTS}
    if trial.rounds:
        files[f"{LASTING}/rounds.json"] = json.dumps(trial.rounds)
    selected = ",".join(trial.rounds[0]) if trial.rounds else "none" if trial.untested else ""
    command = shlex.join(["sh", "/run/first-boot.sh", str(request.size // 1024), selected, *trial.excused])
    config = cloud_config(files, [command])
    config["write_files"] += [file | {"permissions": "0600"} for file in cloud_config(trial.secrets, [])["write_files"]]
    return config


def boot_to_end(argv: Sequence[str], folder: Path, *, total: int, seconds: float = 0.0) -> None:
    """Run a machine until it powers itself off, panics or times out; print each of its ``total`` checks when done."""
    process = start(list(argv), log=folder / "qemu.log")
    deadline = time.monotonic() + (seconds or BOOT_SECONDS)
    shown = 0
    try:
        while process.poll() is None and time.monotonic() < deadline:
            time.sleep(0.2)
            shown = show_checks(folder / "report", shown, total)
            if _HALTED in text_of(folder / "console.log"):
                break
        show_checks(folder / "report", shown, total)
    finally:
        if process.poll() is None:
            process.kill()
        process.wait(timeout=20)


def show_checks(report: Path, shown: int, total: int) -> int:
    """Print the checks of a report that were not printed yet, and return how many it has."""
    # The last line may not be complete yet.
    text = text_of(report).rpartition("\n")[0] + "\n"
    checks = LINE.findall(text)
    for number, (state, check) in enumerate(checks[shown:], shown + 1):
        say(f"  {number} of {total}: {state:<8}  {check}")
    return len(checks)


def text_of(path: Path) -> str:
    """Return the text of a file, empty if it is missing."""
    return path.read_text(errors="replace") if path.exists() else ""
