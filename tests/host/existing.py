"""A host with a pre-existing, real Consul, in namespaces of its own: the tree lies over this machine's files.

No path has a prefix there, so the host's program verifies users and opens sockets as on a real host. Only systemd is a
fake; the test starts the agent with the command of its unit.
"""

import contextlib
import json
import re
import shlex
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass

from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import HOST_PATH, FakeHost
from tests.host.healthy import ADDRESS, units
from tests.host.inplace import in_place
from tests.host.judge import consul_program
from tests.support.needs import need

UPLINK = "10.0.0.5"
LIBRARY = "/usr/lib/consul-docker-host"
SITE = "/etc/consul.d/site.hcl"
DATA = "/var/lib/consul"
OWN = "/run/bin/consul agent -config-dir=/etc/consul.d"
EXTENDED = (
    "/run/bin/consul agent -config-dir=/run/consul-docker-host/base.d -config-dir=/etc/consul.d"
    " -config-dir=/run/consul-docker-host/consul.d"
)
SET_UP = f"""
set -e
mkdir -p /etc/consul.d /run/bin /etc/systemd/system/consul.service.d
mount -t tmpfs files /etc/consul.d
mount -t tmpfs state /var/lib
: >/run/bin/consul
mount --bind "$0" /run/bin/consul
install -d -o daemon {DATA}
mkdir /var/lib/consul-docker-host
: >/var/lib/consul-docker-host/living-consul
: >/etc/environment
echo '[Service]' >/etc/systemd/system/consul.service.d/50-consul-docker-host.conf
echo 0::/system.slice/consul.service >/run/cgroup
ip address add {ADDRESS}/32 dev lo
ip address add {UPLINK}/32 dev lo
echo ready
sleep infinity &
wait
"""
# Its DNS needs a leader.
READY = re.compile(r"(?s)(?=.*Consul agent running)(?=.*(New leader elected|Join cluster completed))")
AS_CONSUL = "setpriv --reuid=daemon --regid=daemon --clear-groups"


@dataclass(frozen=True, slots=True)
class Existing:
    """The process that holds the namespaces."""

    host: FakeHost
    holder: subprocess.Popen[str]

    def run(self, script: str, *, check: bool = True) -> str:
        """Run shell text as root, and return its output."""
        places = f"/proc/{self.holder.pid}/ns"
        enter = ["nsenter", f"--mount={places}/mnt", f"--net={places}/net", f"--pid={places}/pid_for_children"]
        done = subprocess.run(
            [*enter, "sh", "-ec", script],
            env={"PATH": f"{self.host.fakes}:/run/bin:{HOST_PATH}", "LANG": "C.UTF-8"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=scaled(60),
        )
        assert not check or done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def put(self, path: str, text: str) -> None:
        """Write a file."""
        self.run(f"printf %s {shlex.quote(text)} >{path}")

    def set_command(self, command: str) -> None:
        """Give Consul's unit this command."""
        unit = f"[Service]\nUser=daemon\nWorkingDirectory=/etc/consul.d\nExecStart={command}\n"
        self.put("/etc/systemd/system/consul.service", unit)

    def start(self, command: str, *, name: str = "agent") -> None:
        """Start an agent as Consul's user, in place of the last one of this name, and wait until it has joined."""
        self.run(f"""
            if [ -e /run/{name}.pid ]; then
                kill -KILL $(cat /run/{name}.pid)
                while [ -e /proc/$(cat /run/{name}.pid) ]; do sleep 0.05; done
            fi
            cd /etc/consul.d
            {AS_CONSUL} {command} >/run/{name}.log 2>&1 &
            echo $! >/run/{name}.pid
            mount --bind /run/cgroup /proc/$!/cgroup
        """)
        end = time.monotonic() + scaled(40)
        while not READY.match(log := self.run(f"cat /run/{name}.log")):
            assert time.monotonic() < end, log
            assert "Error" not in log.partition("Log data")[0], log
            time.sleep(0.1)

    def restart(self, flags: str = "") -> None:
        """Do what systemd does once the package is installed, and then what the package does after such a start."""
        self.set_command(f"{EXTENDED} {flags}")
        self.run(f"{LIBRARY}/render consul")
        self.start(f"{EXTENDED} {flags}")
        self.run(f"{LIBRARY}/environment apply")

    def check(self, *, user: str = "") -> dict[str, dict[str, str]]:
        """Return the items of `check` by name."""
        prefix = f"setpriv --reuid={user} --clear-groups " if user else ""
        report = json.loads(self.run(f"{prefix}consul-docker-host check --json", check=False))
        return {item["name"]: item for item in report["links"]}

    def open_to_users(self) -> set[str]:
        """Return the addresses at which a local user gets an answer of the API by plain HTTP, at any port."""
        found = set()
        for line in self.run("ss -Hltn").splitlines():
            address, _, port = line.split()[3].rpartition(":")
            # The ports of gossip and RPC would wait for more bytes.
            if not port.startswith("85"):
                continue
            for each in ("127.0.0.1", ADDRESS, UPLINK) if address in {"*", "0.0.0.0"} else (address,):  # noqa: S104
                ask = f"curl -s -m 5 -o /dev/null -w '%{{http_code}}' http://{each}:{port}/v1/agent/self"
                if self.run(f"setpriv --reuid=nobody --clear-groups {ask}", check=False) in {"200", "403"}:
                    found.add(each)
        return found


@contextlib.contextmanager
def existing_host(host: FakeHost) -> Iterator[Existing]:
    """Hold the namespaces until the block ends, which ends every process in them."""
    need("root", "iproute2", "curl")
    host.replace(
        "systemctl", f"case $1 in show) printf %s {shlex.quote(units(docker='not-found inactive dead'))} ;; esac"
    )
    argv = [*in_place(host, SET_UP), str(consul_program())]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as holder:
        try:
            assert holder.stdout
            assert holder.stdout.readline() == "ready\n"
            yield Existing(host, holder)
        finally:
            holder.kill()
