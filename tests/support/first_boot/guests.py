"""A cloud's fresh machine in QEMU, laid out like Debian's cloud image: cloud-init, netplan, networkd and resolved.

The guests' network carries no TCP to this machine, so each guest runs the archives' web server itself. It still finds
that server through the network's DNS.
"""

import shutil
import tempfile
from pathlib import Path

from consul_docker_host.core import run
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.workspace import cache_folder, content_key
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.images import APT_OPTIONS, MMDEBSTRAP_SECONDS
from tests.support.first_boot.archives import Archives
from tests.support.first_boot.seed import seed, trusting
from tests.support.machines.disk import BOOT_HOOKS, CACHE_SECTION, LEFT_OUT, UNPACK, Disk, write_image
from tests.support.machines.guest import Plan

SCRIPTS = ("local_archive.sh", "cloud_image.sh")
HERE = Path(__file__).parent
SYSTEM = (
    *("systemd-sysv", "dbus", "udev", "kmod", "iproute2", "procps", "netbase", "curl", "ca-certificates", "apparmor"),
    *("cloud-init", "netplan.io", "systemd-resolved", "libnss-resolve", "libnss-myhostname", "sudo"),
    *("linux-image-cloud-amd64", "initramfs-tools", "qemu-guest-agent", "bind9-dnsutils"),
    # The initrd unpacks the guest's own files with its dd.
    "busybox-static",
    # cloud-init grows the root file system with its resize2fs.
    "e2fsprogs",
)
SERVED = "/srv/archives"
SERVER = f"[Unit]\nBefore=cloud-config.service\n[Service]\nExecStart=python3 {SERVED}/web.py {SERVED} 0.0.0.0\n"
UNITS = "/etc/systemd/system"


def disk_command(suite: str, folder: Path) -> list[str]:
    """Return the argv that writes the root to ``folder``/root."""
    hooks = (
        f"copy-in {folder}/identity /etc/initramfs-tools/scripts/init-bottom",
        *(f'chroot "$1" sh <{folder}/{script}' for script in SCRIPTS),
        'chroot "$1" systemctl enable systemd-networkd systemd-resolved',
        *BOOT_HOOKS,
    )
    return [
        *("mmdebstrap", "--variant=minbase", "--format=directory", "--skip=cleanup/apt"),
        f"--include={','.join(SYSTEM)}",
        *APT_OPTIONS.get(suite, ()),
        *(f"--dpkgopt=path-exclude={pattern}" for pattern in LEFT_OUT),
        *(f"--customize-hook={hook}" for hook in hooks),
        *(suite, str(folder / "root")),
    ]


def cloud_disk_name(distribution: Distribution) -> str:
    """Return the name of the disk's directory in the cache."""
    scripts = [(HERE / script).read_bytes() for script in SCRIPTS]
    key = content_key([*disk_command(distribution.suite, Path()), UNPACK, *scripts])
    return f"{distribution.name}-cloud-{key[:12]}"


def cloud_disk(distribution: Distribution) -> Disk:
    """Return the disk, from the cache after the first time."""
    kept = cache_folder(CACHE_SECTION, cloud_disk_name(distribution))
    disk = Disk(root=kept / "root.img", kernel=kept / "vmlinuz", initrd=kept / "initrd")
    with Lock(kept / "lock"), tempfile.TemporaryDirectory(dir=kept) as name:
        if not disk.root.exists():
            folder = Path(name)
            (folder / "identity").write_text(UNPACK, encoding="ascii")
            (folder / "identity").chmod(0o755)
            for script in SCRIPTS:
                shutil.copy(HERE / script, folder)
            run.run(disk_command(distribution.suite, folder), timeout=MMDEBSTRAP_SECONDS, env=run.network_environment())
            for pattern, target in (("vmlinuz-*", disk.kernel), ("initrd.img-*", disk.initrd)):
                shutil.copyfile(min((folder / "root/boot").glob(pattern)), target)
            write_image(folder / "root", disk.root)
    return disk


def cloud_plan(name: str, number: int, disk: Disk, archives: Archives, user_data: str) -> Plan:
    """Return a guest that gets its address by DHCP and its user data from NoCloud."""
    served = (path for path in archives.served.rglob("*") if path.is_file())
    files: dict[str, str | bytes | Path] = {
        **{f"{SERVED}/{path.relative_to(archives.served)}": path for path in served},
        f"{SERVED}/web.py": HERE / "web.py",
        f"{UNITS}/archives.service": SERVER,
        **seed(name, user_data),
        **trusting(archives.certificate),
    }
    links = {
        f"{UNITS}/multi-user.target.wants/archives.service": f"{UNITS}/archives.service",
        # The containers have resolved's stub; here programs query the servers of the links themselves.
        "/etc/resolv.conf": "/run/systemd/resolve/resolv.conf",
    }
    return Plan(name=name, number=number, disk=disk, files=files, links=links, memory="2048")
