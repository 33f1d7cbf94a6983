"""Scenario: Docker's engine of today, with either of its firewalls, on a host with our address, dnsmasq and the guard.

The host is a network namespace in which the package's own programs run; a neighbour has a route to the address.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.core import run
from consul_docker_host.core.run import Result
from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import SCRIPTS
from tests.install.native import native_command
from tests.support.containers.publishing import AGENT, ENGINE, IMAGE, SETTINGS, NewestPublishing, publishing
from tests.support.packages import ADDRESS
from tests.support.programs.docker_release import VERSION, docker_folder

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

HOST_ADDRESS, NEIGHBOUR_ADDRESS = "10.1.2.3", "10.1.2.4"
CONSUL = "consul.service.consul"
# Docker's default one, whose containers ask our address, and a user's, where Docker's own server asks it for them.
NETWORKS = ("bridge", "own")
# The kernel of a machine may have no dummy type; the rules go by the name. With nftables, Docker leaves it to the
# administrator to permit forwarding.
LINKS = f"""
echo 1 >/proc/sys/net/ipv4/ip_forward
ip link add dummy0 type bridge
ip address add {ADDRESS}/32 dev dummy0
ip link set dummy0 up
ip netns add {{neighbour}}
ip link add uplink type veth peer name eth0 netns {{neighbour}}
ip address add {HOST_ADDRESS}/24 dev uplink
ip link set uplink up
ip -n {{neighbour}} address add {NEIGHBOUR_ADDRESS}/24 dev eth0
ip -n {{neighbour}} link set eth0 up
ip -n {{neighbour}} route add {ADDRESS} via {HOST_ADDRESS}
"""
# The engine's process and file are those of this machine, not those below the package's root.
LACKS_RULES = """
import sys, types
sys.path.insert(0, sys.argv[1])
from host_program.health.probes import docker
print(docker.are_flushed(types.SimpleNamespace(root="", path=str), sys.argv[2]))
"""
DNSMASQ = ("dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--user=root")


@dataclass(kw_only=True)
class Today(NewestPublishing):
    """The host; its engine reads the file that the package's own command changes."""

    firewall: str = ""
    file: Path | None = None
    environment: dict[str, str] = field(default_factory=dict)

    @property
    def settings(self) -> str:
        """The content of Docker's daemon.json."""
        return self.file.read_text() if self.file else json.dumps(SETTINGS)

    @property
    def agent(self) -> tuple[str, ...]:
        """The options of Consul's command."""
        own = ("-dns-port=8600", f"-client=127.0.0.1 {ADDRESS}")
        return (*(option for option in AGENT if "dns-port" not in option), *own)

    @property
    def neighbour(self) -> str:
        """The neighbour's namespace."""
        return f"{self.netns}-near"

    def start_consul(self) -> None:
        """Make the links as well, because Consul listens at the address."""
        run.run(self.inside("sh", "-ec", LINKS.format(neighbour=self.neighbour)))
        super().start_consul()

    def prepare(self, folder: Path) -> None:
        """Start dnsmasq and the package's registrar, and the engine again with its firewall."""
        self.start("dnsmasq", *DNSMASQ, f"--listen-address={ADDRESS}", "--server=/consul/127.0.0.1#8600")
        settings = f"HOST_IP={HOST_ADDRESS}\nREGISTRATOR_ENGINE=native\n"
        argv, variables = native_command(folder, socket=self.socket, consul=f"{ADDRESS}:8500", settings=settings)
        self.environment = variables | {"PATH": f"{docker_folder()}:{os.defpath}:/usr/sbin:/sbin"}
        self.start("registrar", *argv, environment=self.environment)
        self.file = folder / "root/etc/docker/daemon.json"
        self.file.parent.mkdir(exist_ok=True)
        self.file.write_text(json.dumps({**SETTINGS, "firewall-backend": self.firewall}))
        self.end(ENGINE)
        self.start_engine()

    def guard(self, action: str) -> None:
        """Call the guard in the host's network."""
        path = Path(self.environment["CONSUL_DOCKER_HOST_ROOT"], SCRIPTS, "guard")
        run.run(self.inside(str(path), action), env=self.environment, timeout=scaled(60))

    def docker_dns(self, action: str) -> Result:
        """Call the command that changes the engine's file."""
        folder = Path(self.environment["CONSUL_DOCKER_HOST_ROOT"]).parent
        argv, _ = native_command(folder, socket=self.socket, consul="", subcommand="docker-dns")
        return run.run(self.inside(*argv, action), env=self.environment, check=False, timeout=scaled(60))

    def start_asker(self, name: str, network: str, options: str = "") -> None:
        """Start a container that waits for questions."""
        self.docker(f"run --detach --restart always --name {name} --network {network} {options} {IMAGE}")

    def finds_consul(self, name: str) -> bool:
        """Return whether the container's own resolver finds Consul by its name."""
        asked = f"exec {name} /bin/busybox timeout 9 /bin/busybox nslookup {CONSUL} 2>&1 || true"
        return "127.0.0.1" in self.docker(asked).partition("Name:")[2]

    def lacks_rules(self) -> bool:
        """Return whether the probe of `check` misses the engine's firewall rules."""
        library = str(Path(self.environment["CONSUL_DOCKER_HOST_ROOT"], SCRIPTS))
        argv = self.inside(sys.executable, "-IB", "-c", LACKS_RULES, library, self.firewall)
        return run.run(argv, env=self.environment, timeout=scaled(60)).stdout == "True\n"

    def is_open(self) -> bool:
        """Return whether the neighbour gets an answer from dnsmasq."""
        argv = ["ip", "netns", "exec", self.neighbour, "timeout", "2", "busybox", "nslookup", CONSUL, ADDRESS]
        return "Name:" in subprocess.run(argv, check=False, capture_output=True, text=True).stdout


@pytest.fixture(scope="module", params=["iptables", "nftables"])
def host(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Today]:
    """Give the host, and one network of a user."""
    try:
        with publishing(Today) as made:
            assert isinstance(made, Today)
            made.firewall = request.param
            made.prepare(tmp_path_factory.mktemp("today"))
            made.docker("network create own")
            for network in NETWORKS:
                made.start_asker(f"asks-{network}", network, f"--dns {ADDRESS}")
            yield made
    finally:
        subprocess.run(["ip", "netns", "delete", f"cdh-publish-{os.getpid()}-near"], check=False)


def info(host: Today) -> dict[str, Any]:
    """Return what the engine reports of itself."""
    found: dict[str, Any] = json.loads(host.docker("info --format '{{json .}}'"))
    return found


def test_the_engine_has_the_tested_version_and_firewall_backend(host: Today) -> None:
    found = info(host)
    assert (found["ServerVersion"], found["FirewallBackend"]["Driver"]) == (VERSION, host.firewall)


def test_the_guard_lets_containers_in_and_no_neighbour(host: Today) -> None:
    assert host.is_open()
    host.guard("up")
    assert not host.is_open()
    assert [host.finds_consul(f"asks-{network}") for network in NETWORKS] == [True, True]


def test_the_guard_still_admits_containers_and_blocks_neighbours_after_a_flush(host: Today) -> None:
    assert not host.lacks_rules()
    run.run(host.inside("nft", "flush", "ruleset"))
    assert host.lacks_rules()
    host.guard("heal")
    assert not host.is_open()
    assert [host.finds_consul(f"asks-{network}") for network in NETWORKS] == [True, True]


def test_the_engine_accepts_our_dns_and_starts_with_it(host: Today) -> None:
    """The restart also brings back its own rules, which the flush has removed."""
    assert host.file
    before = host.file.read_bytes()
    done = host.docker_dns("on")
    # None of the engine's own rules is taken for one that keeps containers away.
    assert (done.stdout.partition(";")[0], done.stderr) == ("docker-dns: on", "")
    host.end(ENGINE)
    host.start_engine()
    for network in NETWORKS:
        host.start_asker(f"led-{network}", network)
    found = {f"{kind}-{network}": True for kind in ("asks", "led") for network in NETWORKS}
    assert {name: host.finds_consul(name) for name in found} == found
    assert not host.is_open()
    assert host.docker_dns("off").stdout.startswith("docker-dns: off;")
    assert host.file.read_bytes() == before


def test_a_container_is_registered_where_the_neighbour_reaches_it(host: Today) -> None:
    host.docker(f"run --detach --name web --publish 80 {IMAGE} httpd -f -p 80 -h /")
    host.wait_until(lambda: host.ask(f"catalog/service/{IMAGE}"), "it is registered", 10)
    (service,) = host.ask(f"catalog/service/{IMAGE}")
    url = f"http://{service['ServiceAddress']}:{service['ServicePort']}/bin/busybox"
    argv = ["ip", "netns", "exec", host.neighbour, "curl", "--silent", "--fail", "--head", "--max-time", "5", url]
    assert "200 OK" in run.run(argv).stdout


def test_another_firewall_of_the_engine_changes_nothing_for_us(host: Today) -> None:
    """The rules of the former one stay until the next boot."""
    assert host.file
    other = {"iptables": "nftables", "nftables": "iptables"}[host.firewall]
    host.file.write_text(json.dumps({**SETTINGS, "firewall-backend": other}))
    host.end(ENGINE)
    host.start_engine()
    assert info(host)["FirewallBackend"]["Driver"] == other
    assert [host.finds_consul(f"asks-{network}") for network in NETWORKS] == [True, True]
    assert not host.is_open()


def test_settings_that_the_engine_refuses_are_refused_before_it_restarts(host: Today) -> None:
    assert host.file
    text = json.dumps({"firewall-backend": host.firewall, "dns-server": [ADDRESS]})
    host.file.write_text(text)
    assert "dockerd refuses the file" in host.docker_dns("on").stderr
    assert host.file.read_text() == text
