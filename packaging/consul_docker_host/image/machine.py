"""Check that this machine can build an image, before any work begins."""

import os
import shutil
from pathlib import Path

from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.run import find_program
from consul_docker_host.image.boot_test import missing_emulator
from consul_docker_host.image.emulation import emulators_package, is_missing
from consul_docker_host.image.request import ImageFormat, Request
from consul_docker_host.image.sudo import sudo_command

# Program -> the Debian package that contains it.
TOOLS = {
    "mmdebstrap": "mmdebstrap",
    "mkfs.ext4": "e2fsprogs",
    "mkfs.vfat": "dosfstools",
    "mcopy": "mtools",
    "sfdisk": "fdisk",
    "qemu-img": "qemu-utils",
    "unshare": "util-linux",
}
# With an existing image no system is bootstrapped and no file system is created.
BASE_TOOLS = {
    "qemu-img": "qemu-utils",
    "sfdisk": "fdisk",
    "resize2fs": "e2fsprogs",
    "mcopy": "mtools",
    "nsenter": "util-linux",
}
DISK_TOOLS = ("mkfs.ext4", "mkfs.vfat", "mcopy", "sfdisk", "qemu-img")
# Space for a root of Debian with a Docker engine, its disk, and the files beside them.
FREE_SPACE = 6 << 30


def check_machine(request: Request, folder: Path, *, has_boot_test: bool = False, is_emulated: bool = True) -> None:
    """Raise BuildError if this machine cannot build the image: root, tools, disk space.

    ``has_boot_test``: the image is boot-tested as well; ``is_emulated``: without hardware virtualisation.
    """
    mistakes = Mistakes()
    if os.geteuid() != 0:
        mistakes.add("making an image needs root: its files belong to root", hint=f"run: {sudo_command()}")
    with mistakes.collected():
        refuse_missing_tools(request, has_boot_test=has_boot_test)
    if has_boot_test and not is_emulated and request.architecture != own_architecture():
        reason = f"this machine cannot boot an image for {request.architecture} by it"
        mistakes.add(f"--accel kvm: {reason}", hint="leave --accel out")
    if (free := shutil.disk_usage(folder).free) < FREE_SPACE:
        reason = f"{folder} has {free / 2**30:.1f} GiB free, but building an image needs {FREE_SPACE >> 30} GiB"
        hint = "free some disk space, or put the checkout and XDG_CACHE_HOME elsewhere"
        mistakes.add(f"no space left: {reason}", hint=hint)
    mistakes.refuse()


def refuse_missing_tools(request: Request, *, has_boot_test: bool) -> None:
    """Raise BuildError with the packages of everything that building this image needs and that is not installed."""
    tools = {name: TOOLS[name] for name in TOOLS if request.format is not ImageFormat.TAR or name not in DISK_TOOLS}
    if request.base is not None:
        tools = BASE_TOOLS
    missing = {package for name, package in tools.items() if find_program(name) is None}
    if is_missing(request.architecture):
        missing.add(emulators_package())
    emulator = missing_emulator(request.architecture) if has_boot_test else set()
    if names := sorted(missing | emulator):
        listed = ", ".join(f"{name} (for the boot test)" if name in emulator else name for name in names)
        ending = "" if missing else ", or use --no-proof and test the image yourself"
        raise BuildError(f"not installed: {listed}", hint=f"apt-get install {' '.join(names)}{ending}")
