"""Check the item "disk": the disks of Docker and Consul; it is listed only if one is nearly full."""

from __future__ import annotations

from collections.abc import Iterator
from shlex import quote

from host_program.health.finding import Finding, warn
from host_program.health.probes import Facts
from host_program.health.probes.disk import FullDisk
from host_program.system.disks import in_units


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each such disk. It only warns, because a deploy may be what limits the log."""
    for each in facts.full_disks:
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
