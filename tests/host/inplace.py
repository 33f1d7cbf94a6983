"""The tree put over this machine's own files in a mount namespace: what a script does without a prefix of its paths."""

import subprocess
from pathlib import Path

from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import FakeHost

# Overlays end with the namespace. The network is one of its own as well: links and tables are made there. So is the
# list of processes, in which scripts look for other agents and registrars, and would find those of other tests.
UNSHARE = ("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc")
SCRIPT = """
set -eu
mount -t tmpfs upper "$1/upper"
mkdir "$1/upper/etc" "$1/upper/work"
mount -t overlay etc -o "lowerdir=$1/root/etc:/etc,upperdir=$1/upper/etc,workdir=$1/upper/work" /etc
mount -t overlay usr -o "lowerdir=$1/root/usr:/usr" /usr
# Tests that run at the same time must not share the package's state.
mkdir "$1/upper/lib" "$1/upper/lib-work"
mount -t overlay lib -o "lowerdir=/var/lib,upperdir=$1/upper/lib,workdir=$1/upper/lib-work" /var/lib
rm -rf /var/lib/consul-docker-host
mount -t tmpfs run /run
mkdir -p /run/systemd/system
# systemd is asked only about units that the machine has.
: >/run/systemd/system/systemd-resolved.service
ip link set lo up
shift
# With another first process this would be a chroot.
printf systemd >/proc/self/comm
"$@"
exit
"""


def in_place(host: FakeHost, script: str) -> list[str]:
    """Return the command that runs shell text in such namespaces; its end ends every process in them."""
    folder = host.root.parent
    (folder / "upper").mkdir(exist_ok=True)
    return [*UNSHARE, "sh", "-c", SCRIPT, "sh", str(folder), "sh", "-c", script]


def run_in_place(host: FakeHost, script: str, *, code: int = 0) -> subprocess.CompletedProcess[str]:
    """Run shell text as root on a machine that has the tree installed, with the fakes first on PATH."""
    done = subprocess.run(
        in_place(host, script),
        env={"PATH": f"{host.fakes}:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=scaled(60),
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done


def run_consul(host: FakeHost) -> None:
    """Give the host a unit of Consul that reads our directories, as the generator makes it, and its program."""
    below, above = (f"-config-dir=/run/consul-docker-host/{name}" for name in ("base.d", "consul.d"))
    command = f"consul agent {below} -config-dir=/etc/consul.d {above}"
    host.write("etc/systemd/system/consul.service", f"[Service]\nExecStart={command}\n")
    (host.root / "etc/consul.d").mkdir(exist_ok=True)
    host.replace("consul", "exit 0")


def calls_of(record: Path, word: str) -> list[str]:
    """Return the calls of a fake program that hold the word."""
    text = record.read_text() if record.exists() else ""
    return [line for line in text.splitlines() if word in line.split()]
