"""Write the configuration as a confext: an image that systemd 255 and later merges into a read-only /etc."""

import shutil
from pathlib import Path

from consul_docker_host.core.report import say
from consul_docker_host.core.run import run
from consul_docker_host.package.plan import Entry, Plan
from consul_docker_host.package.symlinks import NULL, copy_note, link_target
from consul_docker_host.snippets.ignition import RELEASE

SQUASHFS_SECONDS = 120.0
# What systemd 262 and later do with a unit when an image with files of its directory is merged, refreshed or removed.
# Older ones ignore these fields. https://www.freedesktop.org/software/systemd/man/latest/systemd-confext.html
UNITS = {
    "etc/dnsmasq.d/": ("EXTENSION_RESTART_UNITS", "dnsmasq.service"),
    "etc/consul.d/": ("EXTENSION_RELOAD_OR_RESTART_UNITS", "consul.service"),
}


def release_text(plan: Plan) -> str:
    """Return the file by which systemd knows the image: it fits every system, and names the units that read it."""
    used = [field for prefix, field in UNITS.items() if any(entry.path.startswith(prefix) for entry in plan.entries)]
    return RELEASE + "".join(f'{name}="{unit}"\n' for name, unit in used)


def _write(plan: Plan, entry: Entry, path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    if entry.link and link_target(entry.path, entry.link).startswith(("etc/", NULL)):
        path.symlink_to(entry.link)
        return
    if entry.link:
        say(copy_note(entry.origin, "a confext has only /etc"))
    shutil.copyfile(plan.tree / entry.path, path)
    path.chmod(entry.mode)


def write_confext(plan: Plan, folder: Path) -> Path:
    """Write the tree's /etc as a squashfs that `systemd-confext` merges, and return its path."""
    root = folder / "confext"
    for note in plan.notes:
        say(note)
    for entry in plan.entries:
        if entry.path.startswith("etc/"):
            _write(plan, entry, root / entry.path)
        elif entry.origin and not entry.is_of_application:
            say(f"{entry.origin}: is left out, because a confext has only /etc")
    if plan.has_applications:
        say("[[applications]] are left out, because a confext has only /etc; install the package to run them")
    if names := [each.deb or each.rpm for each in plan.further]:
        say(f"a confext installs no packages, so the system must have package.depends already: {', '.join(names)}")
    release = root / f"etc/extension-release.d/extension-release.{plan.name}"
    release.parent.mkdir(parents=True)
    release.write_text(release_text(plan), encoding="ascii")
    image = folder / f"{plan.name}.raw"
    stamps = ["-mkfs-time", str(plan.epoch), "-all-time", str(plan.epoch)]
    hint = "apt-get install squashfs-tools"
    command = ["mksquashfs", str(root), str(image), "-quiet", "-no-progress", "-all-root", "-noappend"]
    run([*command, *stamps], timeout=SQUASHFS_SECONDS, hint=hint)
    shutil.rmtree(root)
    return image
