"""Machines with the hardware of other hypervisors. As there, commands reach them through QEMU's guest agent."""

import base64
import contextlib
import json
import shutil
import socket
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.run import run, start
from consul_docker_host.image.boot_test import AMD64_CPU, FIXED_ADDRESSES, text_of
from consul_docker_host.testbed.speed import scaled
from tests.support.machines.kvm import has_kvm
from tests.support.machines.lan import Lan, mac_of

# The defaults of Proxmox's wizard: i440fx with SeaBIOS, one core, and cloud-init's data on an IDE CD-ROM.
WIZARD = (
    f"-machine pc -cpu {AMD64_CPU} -device VGA"
    " -device virtio-scsi-pci -device scsi-hd,drive=disk,bootindex=1 -device ide-cd,bus=ide.1,drive=seed"
)
# This firmware has Microsoft's keys. The CD-ROM is where the guide to Proxmox puts it.
SECURE_NVME = (
    f"-machine q35,smm=on -cpu {AMD64_CPU} -global driver=cfi.pflash01,property=secure,value=on"
    " -drive if=pflash,format=raw,unit=0,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd"
    " -drive if=pflash,format=raw,unit=1,file=vars.fd"
    " -device nvme,serial=1,drive=disk,bootindex=1 -device virtio-scsi-pci -device scsi-cd,drive=seed"
)
SECURE_VARIABLES = "/usr/share/OVMF/OVMF_VARS_4M.ms.fd"
SERIAL_PORT = "-serial file:console.log"
COMMON = (
    "-m 2048 -nodefaults -display none -device virtio-rng-pci -monitor unix:monitor,server=on,wait=off"
    " -drive if=none,id=disk,format=qcow2,cache=unsafe,file=disk.qcow2"
    " -drive if=none,id=seed,format=raw,media=cdrom,file=seed.iso"
    " -device virtio-serial-pci -chardev socket,id=agent,path=agent,server=on,wait=off"
    " -device virtserialport,chardev=agent,name=org.qemu.guest_agent.0"
)
WAIT_FOR_BOOT = """cloud-init status --wait
systemctl is-system-running --wait || { systemctl status --full --state=failed; exit 1; }"""


def mac_text(number):
    return mac_of(number).hex(":")


def write_cd(target, label, directory):
    run(["genisoimage", "-quiet", "-iso-level", "3", "-J", "-R", "-V", label, "-o", str(target), str(directory)])


@dataclass
class Guest:
    """A machine in its own directory, with the number that it has in the network."""

    folder: Path
    lan: Lan
    number: int
    hardware: str
    handle: subprocess.Popen[bytes] | None = None

    def create(self, image, first_boot):
        """Give it a larger copy of the image, and a CD-ROM with these files for cloud-init."""
        (self.folder / "seed").mkdir(parents=True)
        for name, text in first_boot.items():
            (self.folder / "seed" / name).write_text(text)
        write_cd(self.folder / "seed.iso", "cidata", self.folder / "seed")
        run(
            ["qemu-img", "create", "-qf", "qcow2", "-b", str(image), "-F", "qcow2", "disk.qcow2", "8G"], cwd=self.folder
        )
        shutil.copyfile(SECURE_VARIABLES, self.folder / "vars.fd")

    def switch_on(self, *devices):
        """Start its QEMU, with further devices. It ends with the thread that has called this."""
        network = (
            f"-netdev {self.lan.netdev(self.number)} -device virtio-net-pci,netdev=lan,mac={mac_text(self.number)}"
        )
        accelerator = "-accel kvm" if has_kvm() else f"-accel tcg -smbios {FIXED_ADDRESSES}"
        options = " ".join([self.hardware, COMMON, network, accelerator, *devices]).split()
        argv = ["env", f"--chdir={self.folder}", "setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", *options]
        self.handle = start(argv, log=self.folder / "qemu.log")

    def cut_power(self):
        """End its QEMU, if that runs."""
        if self.handle and self.handle.poll() is None:
            self.handle.kill()
            self.handle.wait(timeout=scaled(20))

    def shut_down(self):
        """Switch it off in good order."""
        self.ask("guest-exec", path="/bin/systemd-run", arg=["--on-active=1", "systemctl", "poweroff"])
        self.handle.wait(timeout=scaled(300))

    def mount_cd(self, disc, label):
        """Mount another disc at /mnt. At the next start, the drive has that of cloud-init again."""
        with socket.socket(socket.AF_UNIX) as monitor:
            monitor.connect(str(self.folder / "monitor"))
            monitor.sendall(f"eject -f seed\nchange seed {disc} raw\n".encode())
            self.wait_until(f"blkid --probe /dev/sr0 | grep -q {label}", 60)
        self.run("mount -o ro /dev/sr0 /mnt")

    def read_boot_of_copy(self, folder):
        """Start a copy of its disk as it is now, and return what the console shows before the kernel."""
        self.ask("guest-fsfreeze-freeze")
        shutil.copytree(self.folder, folder, ignore=shutil.ignore_patterns("agent", "monitor", "*.log"))
        self.ask("guest-fsfreeze-thaw")
        copy = Guest(folder, self.lan, self.number + 10, self.hardware)
        copy.switch_on(SERIAL_PORT)
        deadline = time.monotonic() + scaled(300)
        try:
            while "Linux version" not in copy.console():
                assert time.monotonic() < deadline, copy.console()
                time.sleep(0.5)
        finally:
            copy.cut_power()
        return copy.console().partition("Linux version")[0]

    def console(self):
        """Return what its serial port has shown since it was switched on."""
        return text_of(self.folder / "console.log")

    def ask(self, command, seconds=120, **arguments):
        """Return the agent's answer. Answers to earlier commands may precede it, so each command has an ID."""
        identity = time.monotonic_ns()
        with socket.socket(socket.AF_UNIX) as agent:
            agent.settimeout(scaled(seconds))
            agent.connect(str(self.folder / "agent"))
            agent.sendall(json.dumps({"execute": command, "arguments": arguments, "id": identity}).encode() + b"\n")
            for line in agent.makefile("rb"):
                if str(identity).encode() in line:
                    return json.loads(line)["return"]
        raise ConnectionError("QEMU has ended")

    def wait_for_boot(self, seconds=600):
        """Wait until the agent answers, and then until the boot has ended. Fail with the log of units that failed."""
        deadline = time.monotonic() + scaled(seconds)
        while time.monotonic() < deadline and self.handle.poll() is None:
            with contextlib.suppress(OSError):
                self.ask("guest-ping", seconds=5)
                self.run(WAIT_FOR_BOOT, seconds=seconds)
                return
            time.sleep(1)
        raise AssertionError(f"no guest agent answers\n{text_of(self.folder / 'qemu.log')}\n{self.console()[-4000:]}")

    def run(self, script, *, stdin="", seconds=300):
        """Run a script as root, and return its output; it must exit with 0."""
        given = {"input-data": base64.b64encode(stdin.encode()).decode(), "capture-output": True}
        # An emulated machine is too slow for the seconds that a check gives to Docker and nft.
        words = ["-ec", f"exec 2>&1; export CONSUL_DOCKER_HOST_PATIENCE=10\n{script}"]
        process = self.ask("guest-exec", path="/bin/sh", arg=words, **given)
        deadline = time.monotonic() + scaled(seconds)
        while not (status := self.ask("guest-exec-status", **process))["exited"]:
            assert time.monotonic() < deadline, f"did not end: {script}"
            time.sleep(0.5)
        output = base64.b64decode(status.get("out-data", "")).decode().strip()
        assert status.get("exitcode") == 0, f"{script}\n{output}"
        return output

    def wait_until(self, script, seconds=300):
        """Repeat a script until it exits with 0, and return its output."""
        end = f"end=$(($(date +%s) + {round(scaled(seconds))}))"
        loop = (
            f'until said=$({script} 2>&1); do [ "$(date +%s)" -lt $end ] || {{ echo "$said"; exit 1; }}; sleep 3; done'
        )
        return self.run(f'{end}\n{loop}\necho "$said"', seconds=seconds + 120)
