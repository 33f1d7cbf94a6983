"""The disk of a guest that enforces SELinux's reference policy, with a label on every file before its first boot."""

import dataclasses
import os
import shutil
from functools import partial
from pathlib import Path

from consul_docker_host.core import run
from consul_docker_host.core.run import network_environment
from tests.support.machines.disk import changed_disk
from tests.support.machines.guest import Plan
from tests.support.machines.hosts import PACKAGE_PATH

KERNEL_ARGUMENTS = "security=selinux enforcing=1"
LOG = "/var/log/audit/audit.log"
IDENTITY = "/var/tmp/identity.tar"
STEPS = f"""
tar -xf {IDENTITY} -C / --exclude=etc/resolv.conf
export DEBIAN_FRONTEND=noninteractive
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
chmod 0755 /usr/sbin/policy-rc.d
mkdir -p /etc/selinux
printf 'SELINUX=enforcing\\nSELINUXTYPE=default\\n' >/etc/selinux/config
apt-get update --quiet
apt-get install --yes --quiet libsemanage-common
# Packed modules cost an emulated processor minutes at each change of the policy.
echo 'bzip-blocksize = 0' >>/etc/selinux/semanage.conf
apt-get install --yes --quiet --no-install-recommends selinux-policy-default auditd
dpkg --install /var/tmp/consul.deb {PACKAGE_PATH}
tar -xf {IDENTITY} -C / etc/resolv.conf
rm -f /usr/sbin/policy-rc.d {IDENTITY}
# The initrd unpacks nothing where this file exists.
: >/var/lib/identity
setfiles -F /etc/selinux/default/contexts/files/file_contexts /
"""
SECONDS = 600
# The policy has no label for what lies there, and programs that look at files without one are denied.
READY, READY_LABEL = "var/tmp", b"system_u:object_r:tmp_t:s0\0"


def enforcing(plan: Plan) -> Plan:
    """Return the plan with SELinux: Consul and the package are installed on its disk, and nothing of it has run yet.

    The guest's own files are there as well, because the initrd could not label them.
    """
    identity = plan.identity()
    disk = changed_disk(plan.disk, "selinux", [STEPS, READY_LABEL, identity], partial(_install, identity))
    return dataclasses.replace(plan, disk=disk, kernel_arguments=KERNEL_ARGUMENTS)


def _install(identity: bytes, tree: Path) -> None:
    (tree / IDENTITY.lstrip("/")).write_bytes(identity)
    # The host's own, by which the steps find the archive of packages.
    shutil.copyfile("/etc/resolv.conf", tree / "etc/resolv.conf")
    run.run(["chroot", str(tree), "sh", "-ec", STEPS], timeout=SECONDS, env=network_environment())
    for path in (tree / READY).iterdir():
        os.setxattr(path, "security.selinux", READY_LABEL)
