"""A test host as the build machine of an image, which it enters with chroot(8) as the tools that bake images do."""

import contextlib
import shlex
from collections.abc import Iterator
from dataclasses import dataclass

from consul_docker_host.core.run import Result
from consul_docker_host.testbed.host import Host
from tests.support.packages import NAME

# This is a volume, because the host's own root cannot hold an overlay.
WORK = "/var/lib/containerd/bake"
IMAGE, CHANGES = f"{WORK}/image", f"{WORK}/changes"
# The image begins as a copy of the machine, without what identifies that.
COPY = f"""
mkdir -p {WORK}/base
cp -ax /. {WORK}/base/
cd {WORK}/base
: >etc/machine-id
echo '127.0.0.1 localhost' >etc/hosts
rm -rf etc/hostname var/log/journal/*
"""
MOUNT = f"""
set -e
mkdir {IMAGE} {CHANGES} {WORK}/work
mount -t overlay image -o lowerdir={WORK}/base,upperdir={CHANGES},workdir={WORK}/work {IMAGE}
for name; do mount --rbind /$name {IMAGE}/$name && mount --make-rslave {IMAGE}/$name; done
"""
UNMOUNT = f"umount --recursive --lazy {IMAGE} && rm -rf {IMAGE} {CHANGES} {WORK}/work"
# systemd writes /run/systemd/generator anew at each reload. The machine's own watch takes the guard's lock.
STATE = f"""
ip -o address | sed 's/valid_lft.*//'
ip -o link
ip route show table all
! command -v nft >/dev/null || nft --stateless list ruleset
grep -rs . /proc/sys/net/ipv4/conf /proc/sys/net/ipv4/ip_*
systemctl show-environment
systemctl show --property=Id,ActiveState,InvocationID '{NAME}*' 'consul*' 'dnsmasq*' 'docker*' | paste -sd ' ' |
    sed 's/  /\\n/g' | sort
find /run/consul* /run/systemd/system /run/systemd/generator* ! -name guard.lock -printf '%p %i %C@\\n' 2>/dev/null |
    sort
ls /run
cksum /etc/resolv.conf /etc/environment 2>&1 || :
"""
# The files whose content the package decides.
OURS = f"etc/default/{NAME} etc/environment etc/docker etc/resolv.conf etc/{NAME} var/lib/{NAME} run/{NAME}"


@dataclass(frozen=True)
class Way:
    """What a tool mounts from the build machine, what it runs chroot with, and whether it forbids services."""

    mounts: str
    prefix: str = ""
    has_policy: bool = False


@dataclass(frozen=True)
class Chroot:
    """The image on a build machine."""

    machine: Host
    way: Way

    def run(self, line: str, *, check: bool = True) -> Result:
        """Run a line of shell in the image."""
        enter = f"{self.way.prefix} chroot {IMAGE} env DEBIAN_FRONTEND=noninteractive sh -ec {shlex.quote(line)}"
        return self.machine.run(enter, check=check, seconds=300)

    def our_files(self) -> str:
        """Return the names and the content of the files that the package has decided on."""
        files = f"find {OURS} -type f 2>/dev/null | sort"
        return self.machine.output(f"cd {CHANGES} && {files} | xargs -r tail --verbose --lines=+1")

    def files_with(self, *words: str) -> list[str]:
        """Return the new and changed files that have one of the words."""
        patterns = [f"--regexp={word}" for word in words]
        found = self.machine.run(["grep", "-rlFw", "--devices=skip", *patterns, CHANGES], check=False)
        assert found.returncode in {0, 1}, found.stderr
        return found.stdout.split()


@contextlib.contextmanager
def entered(machine: Host, way: Way) -> Iterator[Chroot]:
    """Give a new image on a machine that has run COPY."""
    machine.run(["sh", "-c", MOUNT, "mount", *way.mounts.split()])
    try:
        if way.has_policy:
            policy = f"{IMAGE}/usr/sbin/policy-rc.d"
            machine.run(f"printf '#!/bin/sh\\nexit 101\\n' >{policy} && chmod 755 {policy}")
        yield Chroot(machine, way)
    finally:
        machine.run(UNMOUNT)


def state_of(machine: Host) -> list[str]:
    """Return all that an installation would change on a running host."""
    return machine.output(STATE).splitlines()


def quiet_state_of(machine: Host) -> list[str]:
    """Return the same, once the machine has ended its own work."""
    seen = [state_of(machine)]

    def is_unchanged() -> bool:
        machine.run("sleep 2")
        seen.append(state_of(machine))
        return seen[-1] == seen[-2]

    machine.wait_until(is_unchanged, 60, what="the build machine is quiet")
    return seen[-1]
