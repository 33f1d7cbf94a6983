"""Check the item "disk": the disks of Docker and Consul; it is listed only if one is nearly full."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from shlex import quote
from typing import NamedTuple

from host_program.consul.stored import data
from host_program.containers import docker_dns, large_logs
from host_program.health.facts import Facts
from host_program.health.finding import Finding, warn
from host_program.settings import Host
from host_program.system import disks, json_files
from host_program.system.disks import in_units
from host_program.system.files import read_text
from host_program.system.output import Failure

_CONTAINERD_FILE = "/etc/containerd/config.toml"


class FullDisk(NamedTuple):
    """A nearly full disk, the directory of each program that uses it, and a large log on it."""

    disk: disks.Disk
    mount_point: str
    users: dict[str, str]
    log: large_logs.Log | None


def _find_full_disks(facts: Facts) -> list[FullDisk]:
    """Return each nearly full disk once."""
    host, engine = facts.host, facts.docker.engine
    data_root = engine.data_root or _configured_data_root(host)
    directories = {
        "Podman" if engine.is_podman and engine.data_root else "Docker": data_root,
        "Docker's images": _containerd_root(host) if engine.has_containerd_store else "",
        "Consul": data.directory(host, facts.consul.effective),
    }
    found: dict[int, FullDisk] = {}
    for user, directory in directories.items():
        disk = disks.measure(host.path(directory)) if directory else None
        if disk is None or not (disk.lacks_space or disk.lacks_inodes):
            continue
        if disk.device not in found:
            log = large_logs.find(host, data_root) if directory == data_root and disk.lacks_space else None
            found[disk.device] = FullDisk(disk, disks.mount_point(host.path(directory)), {}, log)
        found[disk.device].users[user] = directory
    return list(found.values())


def _configured_data_root(host: Host) -> str:
    """Return the directory of a Docker that does not answer."""
    file = docker_dns.find_file(host)
    with contextlib.suppress(Failure):
        if given := json_files.read_object(host.root, file).get("data-root"):
            return str(given)
    return "/var/snap/docker/common/var-lib-docker" if file == docker_dns.SNAP_FILE else "/var/lib/docker"


def _containerd_root(host: Host) -> str:
    """Return where containerd stores images; Docker's data-root does not move them."""
    before_tables = re.split(r"(?m)^\s*\[", read_text(host.path(_CONTAINERD_FILE)))[0]
    given = re.search(r"""(?m)^\s*root\s*=\s*["'](/[^"'\n]*)""", before_tables)
    return given[1] if given else "/var/lib/containerd"


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each such disk. It only warns, because a deploy may be what limits the log."""
    for each in _find_full_disks(facts):
        users = " and ".join(f"{user} ({directory})" for user, directory in each.users.items())
        text = f"the disk of {users} is nearly full: {_free(each)} are free"
        if each.log:
            yield warn(f"{text}; {each.log.text}", each.log.remedy)
        elif facts.is_root:
            yield warn(text, _remedy(each))
        else:
            yield warn(text, "sudo consul-docker-host check looks for the cause")


def _free(full: FullDisk) -> str:
    if full.disk.lacks_space:
        return f"{in_units(full.disk.free)} of {in_units(full.disk.size)}"
    return f"{full.disk.free_inodes} of {full.disk.inodes} inodes"


def _remedy(full: FullDisk) -> str:
    unit = "" if full.disk.lacks_space else " --inodes"
    return f"enlarge it, or find what to delete: du -xh{unit} -d 4 {quote(full.mount_point)} | sort -h | tail -n 20"
