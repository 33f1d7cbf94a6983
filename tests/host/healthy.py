"""A host on which every link of the chain works, made of fake programs and servers; a fault is one changed file."""

import contextlib
import json
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import Mock

import pytest

from consul_docker_host.testbed.speed import scaled
from host_program import cli
from host_program.consul import api
from host_program.containers.registrar import engine
from host_program.firewall import plan as guard_plan
from host_program.system import dns_client, docker, http, netns
from tests.host import network as servers
from tests.host.conftest import COMMAND, SCRIPTS, FakeHost
from tests.host.network import Network

ADDRESS = servers.ADDRESS

EVERYWHERE = "0.0.0.0"  # noqa: S104 (nothing is bound: fakes say it)
# What the scripts may find beside the fakes: a Consul or Docker of the machine itself must not be seen.
TOOLS = """
awk basename cat chmod cksum cmp cp cut date df dirname env expr flock grep head id install ls mkdir mv od
printf ps python3 readlink rm rmdir sed sh sleep sort tail tee timeout tr true uname uniq wc xargs
"""
# What a DNS server answers: its response code and the number of answers.
ANSWER = "0 1"
UNKNOWN = "3 0"
EMPTY = "0 0"

# Each shows a file of the folder $D, named after what is asked.
FAKES = {
    "systemctl": 'case $1 in show) cat "$D/units" ;; cat) cat "$D/unit" ;; is-active) cat "$D/active" ;; esac',
    "ip": """case "$*" in
        "-o link show dev dummy0"*) cat "$D/link" ;;
        "-4 -o address show to"*) cat "$D/address" ;;
        "-4 -o address show dev dummy0"*) grep dummy0 "$D/address" || : ;;
        "-o link show type bridge") cat "$D/bridges" ;;
        "-d -o link show") sed 's|$| \\\\ link/ether \\\\ bridge|' "$D/bridges"; cat "$D/ports" ;;
        "-o address show up" | "-4 -o address show up") cat "$D/addresses" ;;
        "-o link show") cat "$D/ports" ;;
        "-4 -o route get 172.17.0.2") cat "$D/route" ;;
        "-4 -o route show 169.254.169.254") cat "$D/route-of-metadata" ;;
        "-4 -o route show table all via 169.254.1.1") cat "$D/gateways" ;;
        "-4 -o route show table all match 169.254.1.1") cat "$D/networks-of-address" ;;
    esac""",
    "nft": """case "$*" in
        "list table ip consul_docker_host") cat "$D/guard" ;;
        "-t list table bridge "*)
            echo "dport 53 add @askers dport 8600 add @askers arp saddr ip 169.254.1.1 drop chain tags drop" ;;
        "--json list ruleset") cat "$D/ruleset" ;;
    esac""",
    "ss": 'cat "$D/listen"',
    "dnsmasq": 'cat "$D/dnsmasq" >&2; [ ! -s "$D/dnsmasq" ]',
    "consul": 'cat "$D/consul" >&2; [ ! -s "$D/consul" ]',
    "pidof": "exit 0",
    "getent": '[ -s "$D/getent" ]',
    "iptables-save": 'cat "$D/iptables"',
    "firewall-cmd": 'cat "$D/zone"',
    "journalctl": 'cat "$D/journal"',
    "docker": """case "$1 $2" in
        ps*) [ ! -s "$D/docker" ] || { cat "$D/docker" >&2; exit 1; }; cat "$D/ps" ;;
        "network ls") [ ! -s "$D/no-networks" ] || { cat "$D/no-networks" >&2; exit 1; }; cat "$D/networks" ;;
        "container inspect") cat "$D/inspect"; [ ! -s "$D/no-inspect" ] || { cat "$D/no-inspect" >&2; exit 1; } ;;
        "image inspect") [ -s "$D/image" ] ;;
    esac""",
}
RESOLV_CONF = "/var/lib/docker/containers/web/resolv.conf"
PROCESS = 4711


def inspected(*servers: str) -> str:
    """Return what `docker container inspect` prints of the container, which was started with these servers."""
    state = {
        "Name": "/web",
        "State": {"Pid": PROCESS},
        "HostConfig": {"Dns": servers},
        "ResolvConfPath": RESOLV_CONF,
        "NetworkSettings": {"Networks": {"bridge": {"IPAddress": "172.17.0.2"}}},
    }
    return json.dumps([state])


SNAP = "snap.docker.dockerd.service"
UNITS = ("consul.service", "dnsmasq.service", "docker.service", SNAP, "consul-docker-host-registrator.service")
SERVICE = '{"ID": "h:web:80", "Service": "web", "Address": "10.0.0.5", "Port": 32768}'
DATA = {
    "link": "3: dummy0: <BROADCAST,NOARP,UP,LOWER_UP> mtu 1500 state UNKNOWN\n",
    "address": f"3: dummy0    inet {ADDRESS}/32 scope link dummy0\n",
    # Without a kernel module for dummies our own interface is a bridge.
    "bridges": "4: docker0: <BROADCAST,UP> mtu 1500\n5: dummy0: <BROADCAST,UP> mtu 1500\n",
    "addresses": "",
    "ports": "",
    "active": "",
    "route": "172.17.0.2 dev docker0 src 172.17.0.1 uid 0 \\    cache \n",
    "route-of-metadata": "",
    "gateways": "",
    "networks-of-address": "default via 10.0.0.1 dev eth0 \n169.254.0.0/16 dev eth0 scope link metric 1000 \n",
    "ruleset": '{"nftables": []}',
    "listen": 'tcp LISTEN 0 128 169.254.1.1:8500 0.0.0.0:* users:(("consul",pid=7,fd=3))\n'
    'udp UNCONN 0 0 169.254.1.1:53 0.0.0.0:* users:(("dnsmasq",pid=8,fd=3))\n'
    'udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=9,fd=3))\n',
    "unit": "[Unit]\nConditionFileNotEmpty=/etc/consul.d/site.hcl\n",
    "agent.self": '{"Config": {"Server": true, "NodeName": "host-a", "Datacenter": "dc1", "Version": "1.22.7"},'
    ' "Member": {"Addr": "10.0.0.5"}}',
    "status.leader": '"10.0.0.5:8300"',
    "status.peers": '["10.0.0.5:8300"]',
    "agent.members": '[{"Name": "host-a", "Addr": "10.0.0.5", "Status": 1,'
    ' "Tags": {"role": "consul", "port": "8300"}},'
    ' {"Name": "host-b", "Addr": "10.0.0.6", "Status": 4, "Tags": {"role": "node"}}]',
    "agent.checks": "{}",
    "agent.services": f'{{"h:web:80": {SERVICE}}}',
    "http_code": "000",
    "http-at": f"{ADDRESS} 8500",
    "dns-8600-name": ANSWER,
    "dns-8600-own": "",
    "dns-53-name": ANSWER,
    "dns-53-own": "5000 0 97",
    "dns-53-servers": "169.254.1.1#8600 5 0\n10.0.0.2#53 16 0\n",
    "dns-53-outside": "0",
    "dns-inside-53-name": ANSWER,
    "dns-inside-53-own": "5000 0 97",
    "inside-http": "answers",
    "dnsmasq": "",
    "consul": "",
    "getent": "10.0.0.5 consul.service.consul\n",
    "iptables": "*filter\n:INPUT ACCEPT [0:0]\nCOMMIT\n",
    "journal": "",
    "zone": "no zone\n",
    "docker": "",
    "ps": "web\tbridge\t0.0.0.0:32768->80/tcp\nconsul-docker-host-registrator\thost\t\n",
    "networks": "bridge false\nshut true\n",
    "inspect": inspected(ADDRESS),
    "image": "here\n",
    # What the engine lists at its socket; empty: nobody listens there.
    "engine": "[]",
    "info": '{"ServerVersion": "29.8.1", "FirewallBackend": {"Driver": "iptables"}}',
}


def units(**states: str) -> str:
    """Return what `systemctl show` prints; a state is given as ``docker="loaded inactive dead"``."""
    text = ""
    for name in (*UNITS, "consul-docker-host-guard.service"):
        short = name.removesuffix(".service").removeprefix("consul-docker-host-").replace("-", "_")
        usual = "loaded active exited" if short.endswith("guard") else "loaded active running"
        if name == SNAP:
            short, usual = "snap", "not-found inactive dead"
        load, active, sub = states.get(short, usual).split()
        since = "ActiveEnterTimestampMonotonic=1000000"
        text += f"Id={name}\nLoadState={load}\nActiveState={active}\nSubState={sub}\n{since}\n\n"
    return text.rstrip("\n") + "\n"


def consul_started(*, seconds_ago: int, restarts: int = 0) -> tuple[str, str]:
    """Return the name and the text of systemctl's answer on a host whose Consul has run for so long."""
    since = int((time.monotonic() - seconds_ago) * 1_000_000)
    properties = f"Id=consul.service\nStateChangeTimestampMonotonic={since}\nNRestarts={restarts}\n"
    return "units", units().replace("Id=consul.service\n", properties)


@dataclass(frozen=True, slots=True)
class HealthyHost:
    """The host and its folder of answers."""

    host: FakeHost
    network: Network | None = None

    @property
    def data(self) -> Path:
        """Where the fakes find what they say."""
        return self.host.fakes / "data"

    def set_answer(self, name: str, text: str) -> None:
        """Let a fake program say something else; a surrogate stands for a byte that is not UTF-8."""
        (self.data / name).write_bytes(os.fsencode(text))

    def load_rules(self) -> None:
        """Let nft list the rules that the guard would load now."""
        rules = self.start(str(self.host.root / SCRIPTS / "guard"), "rules").stdout
        self.set_answer(
            "guard", "".join(line for line in rules.splitlines(True) if not line.startswith(("add ", "delete ")))
        )

    @contextlib.contextmanager
    def answer_engine(self, path: str, request: http.Request, _seconds: float) -> Iterator[tuple[int, Iterator[bytes]]]:
        """Answer in the container engine's place."""
        answer = servers.answer_engine(self.data, f"GET {request.path}".encode())
        if path != str(self.host.root / servers.ENGINE) or not answer:
            raise ConnectionRefusedError
        status, body = parsed(answer)
        yield status, iter([body])

    def ask_engine(self, _host: object, path: str, *, seconds: float) -> object:
        """Return what the engine answers to a question at its socket."""
        assert seconds
        answer = servers.answer_engine(self.data, f"GET {path}".encode())
        try:
            return json.loads(answer.partition(b"\r\n\r\n")[2])
        except ValueError:
            return None

    @property
    def environment(self) -> dict[str, str]:
        """The variables with which programs find the fakes and the plainest tools alone."""
        return {
            "PATH": f"{self.host.fakes}:{self.host.fakes}/tools",
            "CONSUL_DOCKER_HOST_ROOT": str(self.host.root),
            "D": str(self.data),
        }

    def start(self, *argv: str) -> subprocess.CompletedProcess[str]:
        """Run a program, in the host's network where there is one."""
        enter = self.network.enter if self.network else []
        return subprocess.run(
            [*enter, *argv],
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=scaled(60),
        )

    def run(self, *arguments: str, code: int) -> subprocess.CompletedProcess[str]:
        """Run the command, with servers that answer; it exits with ``code``."""
        assert self.network, "the command is run by tests that need root"
        with self.network.serve(self.data, engine=self.host.root / servers.ENGINE):
            done = self.start(str(self.host.root / COMMAND), *arguments)
        assert done.returncode == code, done.stdout + done.stderr
        return done


def parsed(answer: bytes) -> tuple[int, bytes]:
    """Return the status and the body of a fake server's answer."""
    if not answer:
        raise http.SilentError
    return int(answer.split()[1]), answer.partition(b"\r\n\r\n")[2]


def in_process(
    healthy: HealthyHost, patch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Callable[..., str]:
    """Return what runs a command of the host's program in this process, without a network.

    What the agent and DNS answer is read from the folder of data; other programs are the fakes.
    """
    for name, value in (healthy.environment | {"LANG": "C.UTF-8"}).items():
        patch.setenv(name, value)
    # As with setns, only the thread that enters the container is there: others ask the host meanwhile.
    thread = threading.local()

    def is_inside() -> bool:
        return getattr(thread, "is_inside", False)

    def answer_name(address: tuple[str, int], question: bytes, seconds: float) -> bytes:
        where = "inside-" if is_inside() else ""
        return servers.answer_name(healthy.data, f"{where}{address[1]}", question)

    def answer_request(address: tuple[str, int], request: http.Request, *_: object, **__: object) -> tuple[int, bytes]:
        if is_inside() and not servers.reaches_api(healthy.data):
            raise TimeoutError
        at, port = (healthy.data / "http-at").read_text().split()
        if address != (at, int(port)):
            raise ConnectionRefusedError
        return parsed(servers.answer_request(healthy.data, f"{request.method} {request.path}".encode()))

    def inside[T](path: str, function: Callable[[], T]) -> T:
        assert path == str(healthy.host.root / f"proc/{PROCESS}/ns/net")
        thread.is_inside = True
        try:
            return function()
        finally:
            thread.is_inside = False

    def run(*arguments: str, code: int = 0) -> str:
        assert cli.main(list(arguments)) == code
        return capsys.readouterr().out

    patch.setattr(dns_client, "exchange", answer_name)
    patch.setattr(engine, "opened", healthy.answer_engine)
    patch.setattr(docker, "ask_socket", healthy.ask_engine)
    patch.setattr(api, "exchange", answer_request)
    patch.setattr(netns, "inside", inside)
    # The guard asks nft only as root, but the fake nft answers any user.
    patch.setattr(guard_plan, "os", Mock(wraps=os, geteuid=lambda: 0))
    return run


def build(host: FakeHost, **values: object) -> None:
    """Let the host be one that was built with other values."""
    file = host.root / SCRIPTS / "defaults.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | values))


def make_healthy(host: FakeHost) -> HealthyHost:
    """Put the fakes and their answers in place."""
    healthy = HealthyHost(host=host)
    (host.fakes / "tools").mkdir(parents=True)
    healthy.data.mkdir()
    for name, text in (DATA | {"units": units()}).items():
        healthy.set_answer(name, text)
    for name, body in FAKES.items():
        host.fake(name, body)
    for name in TOOLS.split():
        if found := shutil.which(name, path="/usr/sbin:/usr/bin:/sbin:/bin"):
            (host.fakes / "tools" / name).symlink_to(found)
    healthy.load_rules()
    host.fail_on_unknown_questions()
    for record in host.fakes.glob("*.calls"):
        record.unlink()
    host.write("etc/environment", f"CONSUL_HTTP_ADDR={ADDRESS}:8500\n")
    host.write("etc/resolv.conf", f"nameserver {ADDRESS} # consul-docker-host\n")
    host.write(RESOLV_CONF[1:], f"nameserver {ADDRESS}\n")
    host.write("etc/docker/daemon.json", "{}\n")
    host.write("etc/consul.d/site.hcl", 'data_dir = "/opt/consul"\n')
    host.write("run/consul-docker-host/dnsmasq.env", 'CONSUL_DOCKER_HOST_DNSMASQ="-7 /etc/dnsmasq.d"\n')
    return healthy
