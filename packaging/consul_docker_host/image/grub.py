"""Leave GRUB in a root as grub-install would, so that Debian's packages upgrade it on a running host."""

import shutil
from pathlib import Path

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.request import Request

# Architecture -> GRUB's names for the firmware that it boots by.
PLATFORMS = {"amd64": ("i386-pc", "x86_64-efi"), "arm64": ("arm64-efi",)}
MODULE_FILES = ("*.mod", "*.lst")


def has_bios_loader(request: Request) -> bool:
    """Return whether the disk boots by BIOS as well as by UEFI."""
    return request.is_bios or "grub-pc-bin" in request.packages


def prepare_upgrades(work: Workspace, request: Request, tree: Path) -> None:
    """Write what the menu of update-grub needs, and the files by which the packages recognise an installed GRUB."""
    for platform in PLATFORMS[request.architecture]:
        copy_modules(tree, platform)
    # It loads a module that Debian 13's signed GRUB lacks, which is an error under Secure Boot. Nothing here needs it.
    disable_menu_part(tree / "etc/grub.d/25_bli")
    if request.architecture == "amd64":
        copy_missing(work.packaging / "images" / "grub", tree)
    else:
        # grub-efi-arm64 installs an upgrade only if this file exists. Nothing boots from it.
        (tree / "boot/grub/arm64-efi/core.efi").touch(mode=0o644)


def copy_modules(tree: Path, platform: str) -> None:
    """Copy GRUB's modules to where its menu loads them from."""
    source, target = tree / "usr/lib/grub" / platform, tree / "boot/grub" / platform
    target.mkdir(parents=True, exist_ok=True)
    for pattern in MODULE_FILES:
        for module in source.glob(pattern):
            shutil.copy(module, target)


def disable_menu_part(script: Path) -> None:
    """Keep update-grub from running a script, if this GRUB has it."""
    if script.is_file() and not script.is_symlink():
        script.chmod(0o644)


def copy_missing(directory: Path, tree: Path) -> None:
    """Copy the files of a directory into a root, except those that the user's files or scripts have written."""
    for source in filter(Path.is_file, directory.rglob("*")):
        target = tree / source.relative_to(directory)
        if not target.exists():
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, target)
            target.chmod(0o644)
