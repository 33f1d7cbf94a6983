"""Nobody off the host reaches the address; the host's containers do."""

from __future__ import annotations

import contextlib
import json
import shutil
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from host_program.health.checks import guard as guard_link
from host_program.health.probes import network as facts_network
from host_program.settings import load_host
from host_program.system.process import Done
from tests.host.conftest import FakeHost, needs_root
from tests.host.healthy import HealthyHost
from tests.host.wires import Network, ip, make_network

GUARD = "usr/lib/consul-docker-host/guard"
BRIDGE = "br-0123456789ab"
CLUSTER_PORTS = "the cluster's ports (8300, 8301, 8302) of other hosts"


@pytest.fixture
def network() -> Iterator[Network]:
    with make_network() as made:
        yield made


@needs_root
def test_a_neighbour_with_a_route_is_dropped_and_was_answered_before(host: FakeHost, network: Network) -> None:
    assert network.reaches(network.neighbour)
    host.call(GUARD, "up", netns=network.host)
    assert not network.reaches(network.neighbour)
    assert network.reaches(network.host)


@needs_root
def test_every_other_address_of_the_host_stays_reachable_over_both_protocols(host: FakeHost, network: Network) -> None:
    for netns, port, number in ((network.host, "uplink", 1), (network.neighbour, "up0", 2)):
        ip("address", "add", f"fd00:99::{number}/64", "dev", port, "nodad", netns=netns)
    others = ("10.99.0.1", "fd00:99::1")
    assert all(network.reaches(network.neighbour, address) for address in others)

    host.call(GUARD, "up", netns=network.host)

    assert [address for address in others if not network.reaches(network.neighbour, address)] == []
    assert not network.reaches(network.neighbour)


@needs_root
@pytest.mark.parametrize(
    "bridge",
    # The engines whose agents reach their servers have a test below.
    ["docker_gwbridge", "podman7", BRIDGE, "cni-podman0"],
)
def test_containers_behind_their_engines_bridge_are_answered(host: FakeHost, network: Network, bridge: str) -> None:
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    host.call(GUARD, "up", netns=network.host)
    assert network.reaches(network.container)


@needs_root
@pytest.mark.parametrize("bridge", ["br-lan", "br0", "br-0123", "br-0123456789xy", "virbr0"])
def test_other_bridges_are_dropped_until_a_setting_names_them(host: FakeHost, network: Network, bridge: str) -> None:
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    host.call(GUARD, "up", netns=network.host)
    assert not network.reaches(network.container)

    host.configure(f"BRIDGES={bridge}\n")
    host.call(GUARD, "heal", netns=network.host)

    assert network.reaches(network.container)


NAMING = {
    "etc/docker/daemon.json": '{"bridge": "apps"}',
    "var/snap/docker/current/config/daemon.json": '{\n  "dns": ["192.0.2.1"],\n  "bridge" :"apps"\n}',
    "etc/cni/net.d/87-apps.conflist": '{"plugins": [{"type": "bridge", "bridge": "apps", "isGateway": true}]}',
    "opt/cni/config/apps.conflist": '{"plugins": [{"type": "bridge", "bridge": "apps"}]}',
    "etc/containers/networks/apps.json": '{"driver": "bridge", "network_interface": "apps"}',
    "etc/nomad.d/nomad.hcl": 'client {\n  enabled = true\n  bridge_network_name = "apps" # ours\n}\n',
    "etc/default/lxc-net": 'USE_LXC_BRIDGE="true"\nLXC_BRIDGE="apps"\n',
    "var/lib/incus/networks/apps/dnsmasq.leases": "",
    "var/snap/lxd/common/lxd/networks/apps/dnsmasq.leases": "",
}


@needs_root
@pytest.mark.parametrize("path", NAMING)
def test_a_bridge_that_an_engines_file_names_is_answered(host: FakeHost, network: Network, path: str) -> None:
    network.connect(network.container, "veth1", master="apps", subnet="172.30.0")
    host.write(path.replace("networks/apps/", "networks/other/"), NAMING[path].replace("apps", "other"))
    host.call(GUARD, "up", netns=network.host)
    assert not network.reaches(network.container)
    assert host.call(GUARD, "blocked", netns=network.host).stdout == "unknown apps\n"

    host.write(path, NAMING[path])
    host.call(GUARD, "heal", netns=network.host)

    assert network.reaches(network.container)
    assert host.call(GUARD, "blocked", netns=network.host).stdout == ""


@needs_root
def test_the_parent_of_a_macvlan_network_is_not_a_bridge_of_containers(host: FakeHost, network: Network) -> None:
    network.connect(network.container, "veth1", master="lan", subnet="172.30.0")
    host.write("etc/containers/networks/lan.json", '{"driver": "macvlan", "network_interface": "lan"}')

    host.call(GUARD, "up", netns=network.host)

    assert not network.reaches(network.container)


class DockerSocket:
    """Docker's API at the host's socket; it knows networks only and counts how often it is asked."""

    def __init__(self, path: Path, *names: str) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self.names = names
        self.count = 0
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._socket.bind(str(path))
        self._socket.listen()
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        while True:
            try:
                link, _ = self._socket.accept()
            except OSError:
                return
            with link:
                assert link.recv(4096).startswith(b"GET /networks?filters={%22driver%22:[%22bridge%22]} HTTP/1.0")
                self.count += 1
                networks = [{"Options": {"com.docker.network.bridge.name": name}} for name in self.names]
                body = json.dumps([{"Name": "plain", "Options": None}, *networks]).encode()
                link.sendall(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n" + body)

    def close(self) -> None:
        """Stop answering."""
        self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()


@needs_root
def test_a_bridge_that_a_network_of_docker_names_is_answered(host: FakeHost, network: Network) -> None:
    host.replace("docker", "exit 1")
    host.replace("systemctl", ":")
    docker = DockerSocket(host.root / "run/docker.sock", "docker0", "appnet")
    network.connect(network.container, "veth1", master="appnet", subnet="172.30.0")

    host.call(GUARD, "up", netns=network.host)
    assert network.reaches(network.container)

    # Other changes of links ask Docker nothing, and a Docker that has ended costs its containers nothing.
    host.call(GUARD, "heal", netns=network.host)
    assert docker.count == 1
    docker.close()
    host.call(GUARD, "heal", netns=network.host)
    assert network.reaches(network.container)


@needs_root
@pytest.mark.parametrize("names", [(), ('apps" accept #',)])
def test_a_bridge_that_docker_does_not_name_is_dropped_and_told(
    host: FakeHost, network: Network, names: tuple[str, ...]
) -> None:
    host.replace("docker", "exit 1")
    host.replace("systemctl", ":")
    docker = DockerSocket(host.root / "run/docker.sock", *names)
    network.connect(network.container, "veth1", master="appnet", subnet="172.30.0")

    host.call(GUARD, "up", netns=network.host)

    assert docker.count == 1
    assert not network.reaches(network.container)
    assert host.call(GUARD, "blocked", netns=network.host).stdout == "unknown appnet\n"
    docker.close()


@needs_root
def test_a_bridge_that_a_veth_pair_connects_to_another_bridge_is_never_allowed(
    host: FakeHost, network: Network
) -> None:
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
    ip("link", "add", "br-lan", "type", "bridge", netns=network.host)
    ip("link", "add", "here", "type", "veth", "peer", "name", "there", netns=network.host)
    ip("link", "set", "here", "master", BRIDGE, netns=network.host)
    host.call(GUARD, "up", netns=network.host)
    assert network.reaches(network.container), "an engine that creates a container has both ends here for a moment"

    ip("link", "set", "there", "master", "br-lan", netns=network.host)
    host.call(GUARD, "heal", netns=network.host)

    assert not network.reaches(network.container)
    assert host.call(GUARD, "blocked", netns=network.host).stdout == f"refused {BRIDGE}\n"


@needs_root
@pytest.mark.parametrize("bridge", ["docker0", "podman0", "lxdbr0", BRIDGE])
def test_a_bridge_with_the_default_route_is_never_allowed_by_its_name_alone(
    host: FakeHost, network: Network, bridge: str
) -> None:
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    ip("route", "add", "default", "via", "172.30.0.2", netns=network.host)

    host.call(GUARD, "up", netns=network.host)

    assert not network.reaches(network.container)
    assert host.call(GUARD, "blocked", netns=network.host).stdout == f"refused {bridge}\n"
    assert network.reaches(network.container, "172.30.0.1", 8300), "the cluster is behind it"


@needs_root
def test_a_bridge_with_a_port_that_is_no_containers_is_never_allowed(host: FakeHost, network: Network) -> None:
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
    ip("tuntap", "add", "tap0", "mode", "tap", netns=network.host)
    ip("link", "set", "tap0", "master", BRIDGE, netns=network.host)

    host.call(GUARD, "up", netns=network.host)

    assert not network.reaches(network.container)


@needs_root
def test_a_container_network_made_later_is_let_in_by_heal(host: FakeHost, network: Network) -> None:
    host.call(GUARD, "up", netns=network.host)
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
    assert not network.reaches(network.container)

    assert "restored or updated" in host.call(GUARD, "heal", netns=network.host).stdout

    assert network.reaches(network.container)
    assert host.call(GUARD, "heal", netns=network.host).stdout == ""


@needs_root
@pytest.mark.parametrize(
    "harm",
    [
        ["flush", "ruleset"],
        ["insert", "rule", "ip", "consul_docker_host", "prerouting", "accept"],
        ["flush", "chain", "ip", "consul_docker_host", "prerouting"],
    ],
)
def test_what_somebody_does_to_the_table_is_undone(host: FakeHost, network: Network, harm: list[str]) -> None:
    host.call(GUARD, "up", netns=network.host)
    subprocess.run(["ip", "netns", "exec", network.host, "nft", *harm], check=True)
    host.call(GUARD, "check", netns=network.host, code=1)
    assert network.reaches(network.neighbour)

    host.call(GUARD, "heal", netns=network.host)

    assert not network.reaches(network.neighbour)


EARLY = "usr/lib/consul-docker-host/early"


@needs_root
def test_a_container_that_starts_before_the_guard_reaches_no_server(host: FakeHost, routed: Network) -> None:
    """At a boot Docker may start its containers before the guard is there."""
    attach(routed, BRIDGE)
    host.call(GUARD, "up", netns=routed.host)
    subprocess.run(["ip", "netns", "exec", routed.host, "nft", "flush", "ruleset"], check=True)
    shutil.rmtree(host.root / "run")
    host.call(EARLY, netns=routed.host)
    assert routed.reaches(routed.container, "10.99.0.2", 8300), "an administrator has disabled the package"

    host.write("etc/systemd/system/multi-user.target.wants/consul-docker-host.target", "")
    host.call(EARLY, netns=routed.host)
    assert not routed.reaches(routed.container, "10.99.0.2", 8300)
    assert not routed.reaches(routed.container, "10.99.0.1", 8300)

    # It replaces no table that is newer.
    host.configure(f"BRIDGES={BRIDGE}\n")
    host.call(GUARD, "up", netns=routed.host)
    host.write("var/lib/consul-docker-host/guard.nft", "create table ip consul_docker_host { chain old { drop; }; }\n")
    host.call(EARLY, netns=routed.host)
    assert routed.reaches(routed.container, "10.99.0.2", 8300)
    host.call(GUARD, "check", netns=routed.host)
    host.call(GUARD, "down", netns=routed.host)
    assert not (host.root / "var/lib/consul-docker-host").exists()


@pytest.mark.parametrize("nft", ["exit 1", "exec sleep 60"])
def test_docker_starts_whatever_nft_does(host: FakeHost, nft: str) -> None:
    host.write("etc/systemd/system/multi-user.target.wants/consul-docker-host.target", "")
    host.write("var/lib/consul-docker-host/guard.nft", "create table ip consul_docker_host\n")
    calls = host.replace("nft", nft)
    begin = time.monotonic()
    host.call(EARLY)
    assert time.monotonic() - begin < scaled(5)
    assert calls.read_text() == "-f -\n"


@needs_root
def test_foreign_tables_stay_and_ours_goes_alone(host: FakeHost, network: Network) -> None:
    nft = ["ip", "netns", "exec", network.host, "nft"]
    subprocess.run([*nft, "add", "table", "inet", "foreign"], check=True)
    host.call(GUARD, "up", netns=network.host)
    host.call(GUARD, "down", netns=network.host)
    done = subprocess.run([*nft, "list", "tables"], check=True, capture_output=True, text=True)
    assert done.stdout == "table inet foreign\n"


def send(netns: str, *frames: bytes, device: str) -> None:
    """Send whole Ethernet frames, as a container with its default capability NET_RAW does."""
    program = "import socket, sys; link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); link.bind((sys.argv[1], 0))"
    program += "\nfor frame in sys.argv[2:]: link.send(bytes.fromhex(frame))"
    argv = ["ip", "netns", "exec", netns, sys.executable, "-c", program, device, *(frame.hex() for frame in frames)]
    subprocess.run(argv, check=True, timeout=scaled(20))


def mac_of(netns: str, device: str) -> bytes:
    shown = subprocess.run(
        ["ip", "-n", netns, "-j", "link", "show", device], check=True, capture_output=True, text=True
    ).stdout
    return bytes.fromhex(json.loads(shown)[0]["address"].replace(":", ""))


def checksum(header: bytes) -> int:
    total: int = sum(struct.unpack(f"!{len(header) // 2}H", header))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return 0xFFFF - total


@dataclass(frozen=True)
class Datagram:
    """A UDP datagram that its sender has forged in one way."""

    source: str = "172.30.0.2"
    target: str = "169.254.1.1"
    options: bytes = b""
    tag: int = 0
    port: int = 53
    sender: int = 4242

    def frames(self, target: bytes, *, size: int = 1480) -> list[bytes]:
        """Return the frames that carry it, in fragments of this size."""
        payload = struct.pack("!4H", self.sender, self.port, 24, 0) + b"a question here!"
        made = []
        for offset in range(0, len(payload), size):
            part = payload[offset : offset + size]
            more = 0x2000 if offset + size < len(payload) else 0
            made.append(self._frame(target, part, more | offset // 8))
        return made

    def _frame(self, target: bytes, part: bytes, fragment: int) -> bytes:
        length = 20 + len(self.options)
        places = socket.inet_aton(self.source) + socket.inet_aton(self.target)
        head = struct.pack("!BBHHHBBH", 0x40 | length // 4, 0, length + len(part), 7, fragment, 64, 17, 0)
        header = head + places + self.options
        header = header[:10] + struct.pack("!H", checksum(header)) + header[12:]
        tag = struct.pack("!HH", 0x8100, self.tag) if self.tag else b""
        return target + bytes.fromhex("020000000001") + tag + b"\x08\x00" + header + part


LISTEN = """
import socket, sys
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("0.0.0.0", int(sys.argv[1])))
print("ready", flush=True)
while True:
    _, (source, _) = link.recvfrom(4096)
    print(source, flush=True)
"""


@contextlib.contextmanager
def listening(netns: str, port: int = 53) -> Iterator[Callable[[], list[str]]]:
    """Take all datagrams for a port of the host; give what returns the sources of those that have arrived."""
    argv = ["ip", "netns", "exec", netns, sys.executable, "-c", LISTEN, str(port)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"

        def arrived() -> list[str]:
            # The last datagram is the host's own, so all before it have arrived or never will.
            program = "import socket, sys; link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)"
            program += "; link.sendto(b'x', ('169.254.1.1', int(sys.argv[1])))"
            subprocess.run(["ip", "netns", "exec", netns, sys.executable, "-c", program, str(port)], check=True)
            found = []
            while (line := process.stdout.readline().strip()) != "169.254.1.1":  # type: ignore[union-attr]
                found.append(line)
            return found

        try:
            yield arrived
        finally:
            process.kill()


def sysctl(netns: str, *settings: str) -> None:
    subprocess.run(["ip", "netns", "exec", netns, "sysctl", "-q", "-w", *settings], check=True)


# The first hop is an address that the neighbour reaches, and the next one is ours (RFC 791, 3.1).
SOURCE_ROUTE = bytes([131, 7, 4]) + socket.inet_aton("169.254.1.1") + b"\0"
FROM_CONTAINERS = {
    "the neighbour's address": Datagram(source="10.99.0.2"),
    "an address of the Internet": Datagram(source="192.0.2.7"),
    "the host's own address": Datagram(source="10.99.0.1"),
    "our address": Datagram(source="169.254.1.1"),
    "a loopback address": Datagram(source="127.0.0.1"),
    "another network of containers": Datagram(source="172.31.0.2"),
}
FROM_NEIGHBOURS = {
    "straight": Datagram(source="10.99.0.2"),
    "as a container": Datagram(source="172.30.0.2"),
    "in a source route": Datagram(source="10.99.0.2", target="10.99.0.1", options=SOURCE_ROUTE),
    "to the loopback address": Datagram(source="10.99.0.2", target="127.0.0.1"),
    "to another loopback address": Datagram(source="10.99.0.2", target="127.7.7.7"),
    "in a VLAN": Datagram(source="10.99.0.2", tag=7),
    "in priority frames": Datagram(source="10.99.0.2", tag=0x2000),
}


def open_doors(network: Network) -> None:
    """Switch on what hosts of Kubernetes and routers have on: each alone would let a neighbour in."""
    everywhere = [f"net.ipv4.conf.{name}" for name in ("all", "uplink")]
    sysctl(
        network.host,
        *(
            f"{name}.{key}={value}"
            for name in everywhere
            for key, value in (("accept_source_route", 1), ("route_localnet", 1), ("rp_filter", 0), ("accept_local", 1))
        ),
        "net.ipv4.ip_forward=1",
    )


@needs_root
@pytest.mark.parametrize("bridge", ["docker0", BRIDGE, "apps"])
def test_a_container_with_a_forged_source_gets_nothing(host: FakeHost, network: Network, bridge: str) -> None:
    if bridge == "apps":
        host.configure("BRIDGES='app*'\n")
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    sysctl(network.host, "net.ipv4.conf.all.rp_filter=0", f"net.ipv4.conf.{bridge}.rp_filter=0")
    frames = [frame for each in FROM_CONTAINERS.values() for frame in each.frames(mac_of(network.host, bridge))]
    own = Datagram().frames(mac_of(network.host, bridge))
    with listening(network.host) as arrived:
        send(network.container, *frames, *own, device="up0")
        assert {"10.99.0.2", "192.0.2.7", "172.30.0.2"} <= set(arrived()), "without the guard they arrive"

        host.call(GUARD, "up", netns=network.host)
        send(network.container, *frames, *own, device="up0")

        assert arrived() == ["172.30.0.2"]


# Who answers from port 53, as the host would take it.
NAME_SERVERS = {
    "the server outside": "iifname uplink ip saddr 10.99.0.2",
    "a server in a container": "iifname != uplink ip saddr 172.30.0.2",
    "a container in the place of the server outside": "iifname != uplink ip saddr 10.99.0.2",
    "the server outside, by IPv6": "iifname uplink ip6 saddr fd00:99::2",
    "a server in a container, by IPv6": "iifname != uplink ip6 saddr fd00:30::2",
    "a container in the place of the server outside, by IPv6": "iifname != uplink ip6 saddr fd00:99::2",
}
ANSWERS = """
add table inet answers
delete table inet answers
table inet answers {{
    chain prerouting {{
        type filter hook prerouting priority 0; policy accept;
        {}
    }}
}}
"""


def frame6(target: bytes, source: str, destination: str) -> bytes:
    """Return a frame with an answer from port 53 by IPv6; nobody reads it, so its checksum is missing."""
    places = b"".join(socket.inet_pton(socket.AF_INET6, each) for each in (source, destination))
    head = struct.pack("!IHBB", 6 << 28, 8, 17, 64) + places
    return target + bytes.fromhex("02000000000186dd") + head + struct.pack("!4H", 53, 4242, 8, 0)


@needs_root
@pytest.mark.parametrize("bridge", ["docker0", BRIDGE, "apps", "unnamed", ""])
def test_a_container_answers_in_no_name_servers_place(host: FakeHost, network: Network, bridge: str) -> None:
    """Dnsmasq takes the answer that has the address of its server, and gives it to the host and all its containers."""
    host.configure("BRIDGES='app*'\n")
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    bridge = bridge or "veth1"
    for device, address in (("uplink", "fd00:99::1/64"), (bridge, "fd00:30::1/64")):
        ip("address", "add", address, "dev", device, "nodad", netns=network.host)
    sysctl(network.host, "net.ipv4.conf.all.rp_filter=0", f"net.ipv4.conf.{bridge}.rp_filter=0")

    def answered() -> list[str]:
        nft = ["ip", "netns", "exec", network.host, "nft"]
        lines = "\n".join(f"{match} udp sport 53 counter" for match in NAME_SERVERS.values())
        subprocess.run([*nft, "-f", "-"], input=ANSWERS.format(lines), text=True, check=True)
        for netns, device, subnet, sources in (
            (network.neighbour, "uplink", "99", ["10.99.0.2"]),
            (network.container, bridge, "30", ["172.30.0.2", "10.99.0.2"]),
        ):
            mac = mac_of(network.host, device)
            frames = [Datagram(source=each, target="10.99.0.1", sender=53).frames(mac)[0] for each in sources]
            # All hosts of a network take the second one.
            targets = ("fd00:99::1", "ff02::1")
            frames += [frame6(mac, f"fd00:{each}::2", target) for each in {subnet, "99"} for target in targets]
            send(netns, *frames, device="up0")
        shown = subprocess.run([*nft, "-j", "list", "table", "inet", "answers"], check=True, capture_output=True).stdout
        rules = [each["rule"]["expr"] for each in json.loads(shown)["nftables"] if "rule" in each]
        return [name for name, parts in zip(NAME_SERVERS, rules, strict=True) if parts[-1]["counter"]["packets"]]

    assert answered() == list(NAME_SERVERS)
    host.call(GUARD, "up", netns=network.host)
    assert answered() == [name for name in NAME_SERVERS if "in the place" not in name]
    host.call(GUARD, "check", netns=network.host)


# What bridges keep for themselves, such as the address of LLDP. The host's kernel takes a packet that is sent there,
# but from the port of the bridge and not from the bridge.
FOR_BRIDGES = bytes.fromhex("0180c200000e")


@needs_root
@pytest.mark.parametrize("target", ["172.30.0.255", "255.255.255.255", "224.0.0.1", "10.99.0.1"])
@pytest.mark.parametrize(("sender", "port"), [(53, 4242), (4242, 8301)], ids=["answer", "gossip"])
def test_a_container_gets_past_no_rule_by_a_packet_for_all(
    host: FakeHost, network: Network, target: str, sender: int, port: int
) -> None:
    """Dnsmasq awaits answers at every address, and so does an agent with bind_addr = "0.0.0.0" await its members."""
    network.connect(network.container, "veth1", master="docker0", subnet="172.30.0")
    devices = ("all", "docker0", "veth1")
    sysctl(network.host, *(f"net.ipv4.conf.{device}.rp_filter=0" for device in devices))
    sent = Datagram(source="10.99.0.2", target=target, sender=sender, port=port)
    mac = mac_of(network.host, "docker0")
    frames = sent.frames(mac)
    if target == "10.99.0.1":
        # The last fragment decides on the interface from which the whole seems to come.
        first, *others = sent.frames(mac, size=8)
        frames = [*sent.frames(FOR_BRIDGES), first, *(FOR_BRIDGES + each[6:] for each in others)]
        frames += [FOR_BRIDGES + first[6:], *others]
    with listening(network.host, port) as arrived:
        send(network.container, *frames, device="up0")
        assert arrived() == ["10.99.0.2"] * (3 if target == "10.99.0.1" else 1)

        host.call(GUARD, "up", netns=network.host)
        send(network.container, *frames, device="up0")

        assert arrived() == []


FLOOD = """
import socket, sys
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.bind((sys.argv[1], 0))
for _ in range(int(sys.argv[2])):
    link.send(bytes.fromhex(sys.argv[3]))
"""


def flood(netns: str, frame: bytes, count: int, *, device: str) -> None:
    """Send one frame many times, as fast as possible."""
    argv = ["ip", "netns", "exec", netns, sys.executable, "-c", FLOOD, device, str(count), frame.hex()]
    subprocess.run(argv, check=True, timeout=scaled(60))


def arrivals(netns: str) -> dict[int, int]:
    """Return how many datagrams have arrived from each port, by the counters of COUNTERS."""
    argv = ["ip", "netns", "exec", netns, "nft", "-j", "list", "table", "ip", "arrivals"]
    rules = json.loads(subprocess.run(argv, check=True, capture_output=True).stdout)["nftables"]
    found = [each["rule"]["expr"] for each in rules if "rule" in each]
    return {each[0]["match"]["right"]: each[1]["counter"]["packets"] for each in found}


COUNTERS = """
add table ip arrivals
delete table ip arrivals
table ip arrivals {
    chain input {
        type filter hook input priority 0; policy accept;
        udp sport 4242 counter
        udp sport 4243 counter
    }
}
"""


# The kernel takes a packet out of any number of tags that have a priority and no VLAN.
TAGS = {
    "no tag": "",
    "one tag": "81002000",
    "one tag of a provider": "88a82000",
    "two tags": "81002000 81002000",
    "tags of a provider": "88a82000 88a82000",
    "outer tag of a provider": "88a82000 81002000",
    "inner tag of a provider": "81002000 88a82000",
    "three tags": "81002000 81002000 81002000",
}


def tagged(frame: bytes, tags: str) -> bytes:
    """Return the frame with these VLAN tags, which are given in hexadecimal."""
    return frame[:12] + bytes.fromhex(tags) + frame[12:]


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize(("port", "tags"), [(8600, "no tag"), *((53, each) for each in TAGS)])
def test_a_containers_flood_of_questions_leaves_room_for_those_of_others(
    host: FakeHost, network: Network, port: int, tags: str
) -> None:
    network.connect(network.container, "veth1", master="docker0", subnet="172.30.0")
    other = network.neighbour
    ip("link", "add", "veth2", "type", "veth", "peer", "name", "up1", "netns", other, netns=network.host)
    ip("link", "set", "veth2", "master", "docker0", "up", netns=network.host)
    ip("link", "set", "up1", "up", netns=other)
    bridge = mac_of(network.host, "docker0")
    # The one that floods uses the address of the other one.
    forged, honest = (
        Datagram(source="172.30.0.3", sender=sender, port=port).frames(bridge)[0] for sender in (4242, 4243)
    )

    def ask() -> dict[int, int]:
        subprocess.run(["ip", "netns", "exec", network.host, "nft", "-f", "-"], input=COUNTERS, text=True, check=True)
        flood(network.container, tagged(forged, TAGS[tags]), 60_000, device="up0")
        flood(other, honest, 2000, device="up1")
        return arrivals(network.host)

    assert ask() == {4242: 60_000, 4243: 2000}
    host.call(GUARD, "up", netns=network.host)
    found = ask()
    assert found[4243] == 2000
    if len(TAGS[tags].split()) > 1:
        assert found[4242] == 0
    else:
        assert 3000 <= found[4242] < 30_000

    # Who has asked is no difference of the rules.
    host.call(GUARD, "check", netns=network.host)
    nft = ["ip", "netns", "exec", network.host, "nft"]
    subprocess.run([*nft, "delete", "table", "bridge", "consul_docker_host"], check=True)
    host.call(GUARD, "check", netns=network.host, code=1)
    host.call(GUARD, "heal", netns=network.host)
    host.call(GUARD, "check", netns=network.host)
    host.call(GUARD, "down", netns=network.host)
    assert b"consul" not in subprocess.run([*nft, "list", "ruleset"], check=True, capture_output=True).stdout


def arp(target: bytes, sender: bytes, address: str, asked: str) -> bytes:
    """Return a frame with the answer that an address is at the sender's."""
    head = target + sender + bytes.fromhex("0806 0001 0800 0604 0002")
    return head + sender + socket.inet_aton(address) + target + socket.inet_aton(asked)


@needs_root
@pytest.mark.parametrize(("bridge", "tags"), [(BRIDGE, "no tag"), *(("docker0", each) for each in TAGS)])
def test_a_container_takes_the_hosts_place_for_no_other(
    host: FakeHost, network: Network, bridge: str, tags: str
) -> None:
    """It would get the questions and tokens that others send to our address, and could answer them."""
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    other, gateway = network.neighbour, "172.30.0.1"
    ip("link", "add", "veth2", "type", "veth", "peer", "name", "up1", "netns", other, netns=network.host)
    ip("link", "set", "veth2", "master", bridge, "up", netns=network.host)
    ip("address", "add", "172.30.0.3/24", "dev", "up1", netns=other)
    ip("link", "set", "up1", "up", netns=other)
    # It otherwise believes what it has heard in the last second.
    sysctl(other, "net.ipv4.neigh.up1.locktime=0")
    attacker, victim = mac_of(network.container, "up0"), mac_of(other, "up1")

    def found() -> tuple[bool, dict[int, int]]:
        """Return whether the other one finds the host, and the datagrams that seem to come from the host."""
        subprocess.run(["ip", "netns", "exec", other, "nft", "-f", "-"], input=COUNTERS, text=True, check=True)
        ip("neighbour", "flush", "dev", "up1", netns=other)
        assert network.reaches(other, gateway)
        frames = [arp(victim, attacker, gateway, "172.30.0.3")]
        for sender, source in ((4242, gateway), (4243, "169.254.1.1")):
            frames += Datagram(source=source, target="172.30.0.3", sender=sender).frames(victim)
        send(network.container, *(tagged(each, TAGS[tags]) for each in frames), device="up0")
        shown = ["ip", "-n", other, "-j", "neighbour", "show", gateway]
        (entry,) = json.loads(subprocess.run(shown, check=True, capture_output=True).stdout)
        is_found = bytes.fromhex(entry["lladdr"].replace(":", "")) == mac_of(network.host, bridge)
        return is_found, arrivals(other)

    assert found() == (False, {4242: 1, 4243: 1})
    host.call(GUARD, "up", netns=network.host)
    assert found() == (True, {4242: 0, 4243: 0})
    host.call(GUARD, "check", netns=network.host)
    # A further network has another address.
    ip("address", "add", "172.30.9.1/24", "dev", bridge, netns=network.host)
    host.call(GUARD, "check", netns=network.host, code=1)
    host.call(GUARD, "heal", netns=network.host)
    host.call(GUARD, "check", netns=network.host)


@needs_root
def test_an_upgrade_replaces_a_table_that_lets_stacked_tags_pass(host: FakeHost, network: Network) -> None:
    host.call(GUARD, "up", netns=network.host)
    chain = "chain bridge consul_docker_host tags"
    subprocess.run(["ip", "netns", "exec", network.host, "nft", f"flush {chain}; delete {chain}"], check=True)
    host.call(GUARD, "check", netns=network.host, code=1)

    host.call(GUARD, "up", netns=network.host)

    host.call(GUARD, "check", netns=network.host)


@pytest.mark.slow
@needs_root
def test_containers_reach_no_port_at_which_agents_speak_to_each_other(host: FakeHost, network: Network) -> None:
    """A server's port 8300 answers what the API refuses, the gossip key included."""
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
    ip("route", "add", "default", "via", "172.30.0.1", netns=network.container)
    ip("route", "add", "default", "via", "10.99.0.1", netns=network.neighbour)
    sysctl(network.host, "net.ipv4.ip_forward=1")

    def reached(netns: str, address: str) -> list[int]:
        return [port for port in (8300, 8301, 8302, 8400) if network.reaches(netns, address, port)]

    assert reached(network.container, "10.99.0.1") == [8300, 8301, 8302, 8400]

    host.call(GUARD, "up", netns=network.host)

    assert reached(network.container, "10.99.0.1") == [8400]
    assert reached(network.container, "172.30.0.1") == [8400]
    assert reached(network.container, "10.99.0.2") == [8400], "who joins on another host gets all data"
    assert 8300 in reached(network.neighbour, "10.99.0.1"), "the cluster goes on"
    host.call(GUARD, "check", netns=network.host)
    # Agents in containers, by the administrator's word, and those that were there before.
    host.configure(f"BRIDGES={BRIDGE}\n")
    host.call(GUARD, "heal", netns=network.host)
    assert 8300 in reached(network.container, "10.99.0.1")
    assert 8300 in reached(network.container, "10.99.0.2")
    host.configure("")
    host.write("var/lib/consul-docker-host/living-consul", "")
    host.call(GUARD, "heal", netns=network.host)
    assert 8300 in reached(network.container, "10.99.0.1")
    assert 8300 in reached(network.container, "10.99.0.2")


@pytest.mark.slow
@needs_root
def test_containers_reach_no_server_by_ipv6(host: FakeHost, routed: Network) -> None:
    attach(routed, BRIDGE)
    places = ((routed.host, "uplink", "99::1"), (routed.neighbour, "up0", "99::2"), (routed.host, BRIDGE, "30::1"))
    for netns, device, address in (*places, (routed.container, "up0", "30::2")):
        ip("address", "add", f"fd00:{address}/64", "dev", device, "nodad", netns=netns)
    ip("-6", "route", "add", "default", "via", "fd00:30::1", netns=routed.container)
    ip("-6", "route", "add", "default", "via", "fd00:99::1", netns=routed.neighbour)
    sysctl(routed.host, "net.ipv6.conf.all.forwarding=1")

    def reached(netns: str, *addresses: str) -> list[int]:
        return [port for port in (8300, 8301, 8400) for each in addresses if routed.reaches(netns, each, port)]

    servers = ("fd00:99::1", "fd00:99::2")
    # The first packets wait until the hosts have found each other.
    reached(routed.container, *servers)
    assert reached(routed.container, *servers) == [8300, 8300, 8301, 8301, 8400, 8400]
    host.call(GUARD, "up", netns=routed.host)
    assert reached(routed.container, *servers) == [8400, 8400]
    assert reached(routed.neighbour, "fd00:99::1") == [8300, 8301, 8400]
    host.call(GUARD, "check", netns=routed.host)


UNTRACKED = """
table ip site {
    chain prerouting {
        type filter hook prerouting priority raw; policy accept;
        tcp dport { 8300, 8301 } notrack
        tcp sport { 8300, 8301 } notrack
    }
    chain output {
        type filter hook output priority raw; policy accept;
        tcp sport { 8300, 8301 } notrack
    }
}
"""


@needs_root
def test_a_connection_that_the_kernel_does_not_follow_reaches_no_server(host: FakeHost, routed: Network) -> None:
    """Administrators of busy servers leave their connections out of conntrack."""
    attach(routed, BRIDGE)
    nft = ["ip", "netns", "exec", routed.host, "nft", "-f", "-"]
    subprocess.run(nft, input=UNTRACKED, text=True, check=True)
    assert routed.reaches(routed.container, "10.99.0.1", 8300)
    assert routed.reaches(routed.container, "10.99.0.2", 8300)
    host.call(GUARD, "up", netns=routed.host)
    assert not routed.reaches(routed.container, "10.99.0.1", 8300)
    assert not routed.reaches(routed.container, "10.99.0.2", 8300)
    assert routed.reaches(routed.neighbour, "10.99.0.1", 8300)


FROM_PORT = """
import socket, sys
socket.create_connection((sys.argv[1], 8080), 2, ("", int(sys.argv[2]))).close()
"""


@needs_root
@pytest.mark.parametrize("own", [8300, 8301])
def test_a_container_answers_clients_whose_own_port_is_one_of_the_clusters(
    host: FakeHost, routed: Network, own: int
) -> None:
    attach(routed, BRIDGE)
    host.call(GUARD, "up", netns=routed.host)
    with listener(routed.container, 8080):
        for client in (routed.host, routed.neighbour):
            argv = ["ip", "netns", "exec", client, sys.executable, "-c", FROM_PORT, "172.30.0.2", str(own)]
            subprocess.run(argv, check=True)


ACCEPT = """
import os, socket, sys
os.setuid(int(sys.argv[1]))
links = [socket.create_server(("", int(port))) for port in sys.argv[2:]]
print("ready", flush=True)
while True:
    links[0].accept()[0].recv(1)
"""


@contextlib.contextmanager
def listener(netns: str, *ports: int, user: int = 0) -> Iterator[None]:
    """Listen at ports of a namespace, as a user."""
    argv = ["ip", "netns", "exec", netns, sys.executable, "-c", ACCEPT, str(user), *map(str, ports)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        yield
        process.kill()


@pytest.fixture
def routed(host: FakeHost, network: Network) -> Network:
    """Give a host that forwards what its containers send to a neighbour, and sees its own sockets."""
    ip("route", "add", "default", "via", "10.99.0.1", netns=network.neighbour)
    sysctl(network.host, "net.ipv4.ip_forward=1")
    (host.root / "proc").mkdir(exist_ok=True)
    (host.root / "proc/net").symlink_to("/proc/self/net")
    return network


def attach(network: Network, bridge: str) -> None:
    """Connect the container to a bridge, through which it reaches all networks."""
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    ip("route", "add", "default", "via", "172.30.0.1", netns=network.container)


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize("port", [8300, 8301])
def test_a_server_in_a_container_reaches_its_peers_on_other_hosts(host: FakeHost, routed: Network, port: int) -> None:
    """Its engine publishes its ports, for which a program of root listens at this host."""
    attach(routed, BRIDGE)
    host.call(GUARD, "up", netns=routed.host)
    assert not routed.reaches(routed.container, "10.99.0.2", 8300)

    with listener(routed.host, port):
        host.call(GUARD, "heal", netns=routed.host)
        assert routed.reaches(routed.container, "10.99.0.2", 8300)
        assert host.call(GUARD, "look", netns=routed.host).stdout == "open published\n"

    # The container is restarted, or Docker is, while its containers run on.
    host.call(GUARD, "heal", netns=routed.host)
    assert routed.reaches(routed.container, "10.99.0.2", 8300)
    host.write("run/consul-docker-host/published", "-600\n")
    host.call(GUARD, "heal", netns=routed.host)
    assert not routed.reaches(routed.container, "10.99.0.2", 8300)

    # The host's own agent is a program of Consul's user.
    with listener(routed.host, port, user=int(NOBODY)):
        host.call(GUARD, "heal", netns=routed.host)
        assert not routed.reaches(routed.container, "10.99.0.2", 8300)


@needs_root
@pytest.mark.parametrize("bridge", ["cni0", "nomad", "lxdbr0", "incusbr0", "lxcbr0", "apps"])
def test_agents_of_engines_that_publish_no_port_reach_their_servers(
    host: FakeHost, routed: Network, bridge: str
) -> None:
    host.write("etc/cni/net.d/87-apps.conflist", NAMING["etc/cni/net.d/87-apps.conflist"])
    attach(routed, bridge)
    host.call(GUARD, "up", netns=routed.host)
    assert routed.reaches(routed.container), "they are answered as those of Docker"
    assert routed.reaches(routed.container, "10.99.0.2", 8300)
    assert not routed.reaches(routed.container, "10.99.0.1", 8300)
    assert host.call(GUARD, "look", netns=routed.host).stdout == f"open {bridge}\n"


@needs_root
@pytest.mark.parametrize("bridge", [BRIDGE, "appnet", "podman1", "lxdbr0", "incusbr0", "lxcbr0", "cni0", "vz-apps"])
def test_a_container_whose_network_is_new_reaches_no_server(host: FakeHost, routed: Network, bridge: str) -> None:
    """It is started as soon as its bridge is there, and one packet is enough to get the gossip key."""
    host.call(GUARD, "up", netns=routed.host)
    attach(routed, bridge)
    reached = [address for address in ("10.99.0.1", "10.99.0.2") if routed.reaches(routed.container, address, 8300)]
    assert reached == []


@needs_root
def test_an_administrator_lets_a_network_reach_the_servers(host: FakeHost, routed: Network) -> None:
    attach(routed, BRIDGE)
    host.call(GUARD, "up", netns=routed.host)
    assert not routed.reaches(routed.container, "10.99.0.1", 8300)

    host.configure(f"BRIDGES={BRIDGE}\n")
    host.call(GUARD, "heal", netns=routed.host)
    host.call(GUARD, "check", netns=routed.host)
    assert routed.reaches(routed.container, "10.99.0.1", 8300)
    assert routed.reaches(routed.container, "10.99.0.2", 8300)


@needs_root
def test_a_container_without_a_bridge_reaches_no_server_of_this_host(host: FakeHost, routed: Network) -> None:
    """Those of systemd-nspawn and of some networks of Kubernetes have one end of a veth pair each."""
    host.call(GUARD, "up", netns=routed.host)
    attach(routed, "")
    assert not routed.reaches(routed.container, "10.99.0.1", 8300), "from its first packet on"
    host.call(GUARD, "heal", netns=routed.host)
    assert not routed.reaches(routed.container, "10.99.0.1", 8300)
    assert routed.reaches(routed.container, "10.99.0.2", 8300), "it may be an agent, and reaches other hosts"
    assert routed.reaches(routed.neighbour, "10.99.0.1", 8300), "the uplink here is a pair as well"

    host.configure("BRIDGES='veth*'\n")
    host.call(GUARD, "heal", netns=routed.host)
    assert routed.reaches(routed.container, "10.99.0.1", 8300)


UPLINKS = {
    "a bridge with a port that is not a container's": [
        "link add lan type bridge",
        "tuntap add tap0 mode tap",
        "link set tap0 master lan",
        "link set veth1 master lan",
        "link set lan up",
        "address add 172.30.0.1/24 dev lan",
    ],
    "a pair whose other end is in such a bridge": [
        "link add lan type bridge",
        "tuntap add tap0 mode tap",
        "link set tap0 master lan",
        "link add here type veth peer name there",
        "link set veth1 master lan",
        "link set there master lan",
        "link set lan up",
        "link set there up",
        "link set here up",
        "address add 172.30.0.1/24 dev here",
    ],
    "a pair with a gateway at its other end": [
        "address add 172.30.0.1/24 dev veth1",
        "route add 10.96.0.0/16 via 172.30.0.2 table 7",
    ],
}


@needs_root
@pytest.mark.parametrize("name", UPLINKS)
def test_the_cluster_is_reached_through_whatever_leads_out(host: FakeHost, routed: Network, name: str) -> None:
    attach(routed, "")
    ip("address", "flush", "dev", "veth1", netns=routed.host)
    for words in UPLINKS[name]:
        ip(*words.split(), netns=routed.host)
    host.call(GUARD, "up", netns=routed.host)
    host.call(GUARD, "check", netns=routed.host)
    assert routed.reaches(routed.container, "172.30.0.1", 8300)


@needs_root
def test_a_host_that_is_a_container_has_pairs_for_uplinks(host: FakeHost, routed: Network) -> None:
    host.write("run/systemd/container", "lxc\n")
    attach(routed, "")
    host.call(GUARD, "up", netns=routed.host)
    assert routed.reaches(routed.container, "10.99.0.1", 8300)


TALK = """
import socket, sys
link = socket.create_connection((sys.argv[1], 8300), 2)
print("ready", flush=True)
for line in sys.stdin:
    link.settimeout(1)
    try:
        link.send(b"question")
        print(link.recv(100).decode(), flush=True)
    except TimeoutError:
        print("nothing", flush=True)
"""
ECHO = """
import os, socket
# The guard takes a listener of root for a server in a container.
os.setuid(65534)
listener = socket.create_server(("", 8300))
print("ready", flush=True)
link = listener.accept()[0]
while text := link.recv(100):
    link.sendall(text)
"""


@needs_root
@pytest.mark.parametrize("server", ["10.99.0.1", "10.99.0.2"])
def test_a_connection_from_before_the_guard_ends_with_it(host: FakeHost, routed: Network, server: str) -> None:
    """A container that asks all the time finds the moment after a flush of all rules, and would keep what it got."""
    attach(routed, BRIDGE)
    place = routed.host if server == "10.99.0.1" else routed.neighbour
    programs = [(place, ECHO), (routed.container, TALK)]
    with contextlib.ExitStack() as stack:
        for netns, program in programs:
            argv = ["ip", "netns", "exec", netns, sys.executable, "-c", program, server]
            process = stack.enter_context(
                subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
            )
            stack.callback(process.kill)
            assert process.stdout is not None
            assert process.stdout.readline() == "ready\n"
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write("\n")
        assert process.stdout.readline() == "question\n"

        host.call(GUARD, "up", netns=routed.host)

        process.stdin.write("\n")
        assert process.stdout.readline() == "nothing\n"


@pytest.mark.slow
@needs_root
def test_containers_that_no_engine_names_reach_no_server_of_this_host(host: FakeHost, routed: Network) -> None:
    """Those of systemd-nspawn are such ones. Virtual machines are not: their bridge has other ports."""
    attach(routed, "vz-apps")
    assert routed.reaches(routed.container, "10.99.0.1", 8300)
    host.call(GUARD, "up", netns=routed.host)
    assert host.call(GUARD, "blocked", netns=routed.host).stdout == "unknown vz-apps\n"
    assert not routed.reaches(routed.container, "10.99.0.1", 8300)

    host.configure("BRIDGES='vz-*'\n")
    host.call(GUARD, "heal", netns=routed.host)
    assert routed.reaches(routed.container, "10.99.0.1", 8300)


@needs_root
def test_containers_of_one_host_reach_each_others_servers(host: FakeHost, routed: Network) -> None:
    """Podman's networks are connected, and with br_netfilter the packets within one bridge are forwarded ones."""
    attach(routed, "podman1")
    other = routed.neighbour
    ip("link", "add", "veth2", "type", "veth", "peer", "name", "up1", "netns", other, netns=routed.host)
    ip("link", "add", BRIDGE, "type", "bridge", netns=routed.host)
    ip("link", "set", "veth2", "master", BRIDGE, "up", netns=routed.host)
    ip("link", "set", BRIDGE, "up", netns=routed.host)
    ip("address", "add", "172.31.0.1/24", "dev", BRIDGE, netns=routed.host)
    ip("address", "add", "172.31.0.2/24", "dev", "up1", netns=other)
    ip("link", "set", "up1", "up", netns=other)
    ip("route", "add", "172.30.0.0/24", "via", "172.31.0.1", netns=other)

    host.call(GUARD, "up", netns=routed.host)

    assert routed.reaches(routed.container, "172.31.0.2", 8300)
    assert not routed.reaches(routed.container, "10.99.0.2", 8300)


@pytest.mark.slow
@needs_root
def test_who_was_kept_from_a_server_is_named(host: FakeHost, routed: Network) -> None:
    attach(routed, BRIDGE)
    host.call(GUARD, "up", netns=routed.host)
    assert host.call(GUARD, "look", netns=routed.host).stdout == ""

    assert not routed.reaches(routed.container, "10.99.0.2", 8300)

    # What was counted is no difference of the rules.
    assert host.call(GUARD, "look", netns=routed.host).stdout == f"stopped {BRIDGE}\n"


@needs_root
def test_a_neighbour_gets_nothing_whatever_it_forges(host: FakeHost, network: Network) -> None:
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
    open_doors(network)
    target = mac_of(network.host, "uplink")
    frames = [
        frame for each in FROM_NEIGHBOURS.values() for size in (1480, 8) for frame in each.frames(target, size=size)
    ]
    with listening(network.host) as arrived:
        send(network.neighbour, *frames, device="up0")
        assert arrived().count("10.99.0.2") >= 6, "without the guard most of them arrive"

        host.call(GUARD, "up", netns=network.host)
        send(network.neighbour, *frames, device="up0")
        assert arrived() == []

        # What is not for us goes on: another port of the loopback address, other options of packets.
        other = Datagram(source="10.99.0.2", target="10.99.0.1", options=b"\x01\x01\x01\x00")
        send(network.neighbour, *other.frames(target), device="up0")
        assert arrived() == ["10.99.0.2"]


UPPER = {
    "macvlan": ("link", "uplink", "name", "upper", "type", "macvlan", "mode", "bridge"),
    "vxlan": ("upper", "type", "vxlan", "id", "5", "dstport", "4789", "remote", "10.99.0.2", "local", "10.99.0.1"),
}


@needs_root
@pytest.mark.parametrize("kind", UPPER)
def test_a_neighbour_gets_nothing_through_an_interface_above_the_uplink(
    host: FakeHost, network: Network, kind: str
) -> None:
    """VLAN, VRF, ipvlan, WireGuard and other tunnels are the same to the guard: an interface that it does not name."""
    ip("link", "add", *UPPER[kind], netns=network.host)
    device = "up0"
    if kind == "vxlan":
        device = "tunnel"
        ends = ("remote", "10.99.0.1", "local", "10.99.0.2")
        ip("link", "add", device, "type", "vxlan", "id", "5", "dstport", "4789", *ends, netns=network.neighbour)
        ip("link", "set", device, "up", netns=network.neighbour)
    ip("address", "add", "10.98.0.1/24", "dev", "upper", netns=network.host)
    ip("link", "set", "upper", "up", netns=network.host)
    sysctl(network.host, "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.upper.rp_filter=0")
    frames = Datagram(source="10.98.0.2").frames(mac_of(network.host, "upper"))
    with listening(network.host) as arrived:
        send(network.neighbour, *frames, device=device)
        assert arrived() == ["10.98.0.2"], "without the guard it arrives"

        host.call(GUARD, "up", netns=network.host)
        send(network.neighbour, *frames, device=device)

        assert arrived() == []


@needs_root
def test_a_bridge_that_leads_to_another_bridge_through_a_vlan_is_never_allowed(
    host: FakeHost, network: Network
) -> None:
    network.connect(network.container, "veth1", master="docker0", subnet="172.30.0")
    ip("link", "add", "br-lan", "type", "bridge", netns=network.host)
    ip("link", "add", "here", "type", "veth", "peer", "name", "there", netns=network.host)
    ip("link", "set", "here", "master", "docker0", netns=network.host)
    ip("link", "add", "link", "there", "name", "upper", "type", "macvlan", "mode", "passthru", netns=network.host)
    host.call(GUARD, "up", netns=network.host)
    assert network.reaches(network.container)

    ip("link", "set", "upper", "master", "br-lan", netns=network.host)
    host.call(GUARD, "heal", netns=network.host)

    assert not network.reaches(network.container)
    assert host.call(GUARD, "blocked", netns=network.host).stdout == "refused docker0\n"


@needs_root
def test_an_interface_that_a_setting_names_may_have_other_routes_back(host: FakeHost, network: Network) -> None:
    """A tunnel or a second uplink has them: the guard asks for the way back only where containers are."""
    host.configure("BRIDGES=uplink\n")
    sysctl(network.host, "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.uplink.rp_filter=0")
    host.call(GUARD, "up", netns=network.host)
    with listening(network.host) as arrived:
        frames = Datagram(source="192.0.2.7").frames(mac_of(network.host, "uplink"))
        send(network.neighbour, *frames, device="up0")
        assert arrived() == ["192.0.2.7"]


METADATA = ROOT / "tests/support/programs/metadata_service.py"
FETCH = "token=$(curl -sf -m 2 -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' http://169.254.169.254/latest/api/token)"
FETCH += ' && curl -sf -m 2 -H "X-aws-ec2-metadata-token: $token" http://169.254.169.254/latest/meta-data/iam/'
NOBODY = "65534"


@pytest.fixture
def cloud(network: Network) -> Iterator[Callable[[str], str]]:
    """Give a cloud's metadata service (IMDSv2) beside the host, and what fetches the credentials as a user."""
    ip("address", "add", "169.254.169.254/32", "dev", "up0", netns=network.neighbour)
    ip("route", "add", "169.254.169.254/32", "via", "10.99.0.2", netns=network.host)

    def fetch(user: str) -> str:
        argv = ["ip", "netns", "exec", network.host, "setpriv", "--reuid", user, "--clear-groups", "sh", "-c", FETCH]
        return subprocess.run(argv, check=False, capture_output=True, text=True, timeout=scaled(20)).stdout

    argv = ["ip", "netns", "exec", network.neighbour, sys.executable, str(METADATA)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        yield fetch
        process.kill()


@pytest.mark.slow
@needs_root
def test_a_check_that_a_container_registers_gets_no_credentials_of_the_cloud(
    host: FakeHost, network: Network, cloud: Callable[[str], str]
) -> None:
    host.fake("id", f"echo {NOBODY}")
    assert cloud(NOBODY) == "credentials"

    host.call(GUARD, "up", netns=network.host)
    host.call(GUARD, "check", netns=network.host)

    assert cloud(NOBODY) == ""
    assert cloud("0") == "credentials", "other users of the host go on"
    tables = subprocess.run(
        ["ip", "netns", "exec", network.host, "nft", "list", "ruleset"], check=True, capture_output=True
    )
    for service in ("fd00:ec2::254", "fd00:c1::a9fe:a9fe", "fe80::a9fe:a9fe"):
        assert f"ip6 daddr {service} tcp dport != 53 meta skuid" in tables.stdout.decode()


@needs_root
@pytest.mark.parametrize(
    "address", ["169.254.170.2", "169.254.170.23", "100.100.100.200", "168.63.129.16", "169.254.0.23"]
)
def test_the_services_of_other_clouds_are_closed_and_their_name_servers_are_not(
    host: FakeHost, network: Network, address: str
) -> None:
    host.fake("id", f"echo {NOBODY}")
    ip("address", "add", f"{address}/32", "dev", "up0", netns=network.neighbour)
    ip("route", "add", f"{address}/32", "via", "10.99.0.2", netns=network.host)

    def reaches(port: int) -> bool:
        program = f"exec 3<>/dev/tcp/{address}/{port}"
        argv = ["setpriv", "--reuid", NOBODY, "--clear-groups", "timeout", "1", "bash", "-c", program]
        done = subprocess.run(["ip", "netns", "exec", network.host, *argv], check=False, capture_output=True, text=True)
        return "refused" in done.stderr

    assert reaches(80)
    host.call(GUARD, "up", netns=network.host)
    assert not reaches(80)
    # Google's metadata service is the name server as well.
    assert reaches(53)


USES = {
    "auto-join in the settings": ("etc/default/consul-docker-host", 'RETRY_JOIN="provider=aws tag_key=consul"\n'),
    "auto-join in a file": ("etc/consul.d/join.hcl", 'retry_join = ["provider=gce tag_value=server"]\n'),
    "a certificate authority": ("etc/consul.d/ca.json", '{"connect": {"ca_provider": "aws-pca"}}\n'),
    "a unit": ("etc/systemd/system/consul.service.d/x.conf", "[Service]\nEnvironment=AWS_REGION=eu-1\n"),
    "a check of the administrator": ("etc/consul.d/c.json", '{"check": {"http": "http://169.254.169.254/"}}\n'),
    "a Consul that ran before": ("var/lib/consul-docker-host/living-consul", ""),
}


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize("name", USES)
def test_a_consul_that_uses_the_cloud_goes_on(
    host: FakeHost, network: Network, cloud: Callable[[str], str], name: str
) -> None:
    host.fake("id", f"echo {NOBODY}")
    host.call(GUARD, "up", netns=network.host)
    assert cloud(NOBODY) == ""
    path, text = USES[name]
    host.write(path, text)

    host.call(GUARD, "heal", netns=network.host)

    assert cloud(NOBODY) == "credentials"
    host.call(GUARD, "check", netns=network.host)
    rules = subprocess.run(
        ["ip", "netns", "exec", network.host, "nft", "list", "ruleset"], check=True, capture_output=True
    )
    assert b"fd00:ec2::254" not in rules.stdout


STAND_IN = ROOT / "packaging/testbed/consul/package/etc/consul.d/consul.hcl"
COMMENTS = {
    "the file of Consul's package": STAND_IN.read_text(encoding="utf-8"),
    "//": 'data_dir = "/opt/consul"\n  // retry_join = ["provider=aws tag_key=consul"]\n',
    "/* */": '/* retry_join = ["provider=aws tag_key=consul"] */\ndata_dir = "/opt/consul"',
}


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize("name", COMMENTS)
def test_a_comment_about_a_cloud_opens_no_credentials(
    host: FakeHost, network: Network, cloud: Callable[[str], str], name: str
) -> None:
    assert "provider=aws" in COMMENTS[name]
    host.fake("id", f"echo {NOBODY}")
    host.write("etc/consul.d/consul.hcl", COMMENTS[name])
    host.call(GUARD, "up", netns=network.host)
    assert cloud(NOBODY) == ""


WORDS = {
    "a name of a service": '{"service": {"name": "google-login-proxy", "tags": ["aws", "type"]}}',
    "a datacenter": 'datacenter = "aws_eu-1"\nui_config { metrics_provider="prometheus" }',
}


@pytest.mark.parametrize("text", WORDS.values(), ids=WORDS.keys())
def test_a_word_in_a_name_opens_no_credentials(host: FakeHost, text: str) -> None:
    host.fake("id", f"echo {NOBODY}")
    host.write("etc/consul.d/site.hcl", text)
    assert "169.254.169.254" in host.script("guard", "rules").stdout


OWN_API = "tcp dport 8500 fib daddr type local meta skuid"
OWN_FILE = ROOT / "tests/golden/default/usr/lib/consul-docker-host/consul.d/agent.json"


@pytest.mark.parametrize(
    ("settings", "text", "is_closed"),
    [
        ("", "", False),
        ("CONSUL_ACCESS=read\n", "", True),
        ("CONSUL_ACCESS=dns\n", "", True),
        ("CONSUL_ACCESS=full\n", "", False),
        ("CONSUL_ACCESS=read\n", 'watches = [{ type = "keyprefix" }]', False),
        ("CONSUL_ACCESS=read\n", '{"enable_local_script_checks": true}', False),
        ("CONSUL_ACCESS=read\n", "enable_script_checks = false", True),
        ("CONSUL_ACCESS=read\n", "ExecReload=/bin/kill --signal HUP $MAINPID", True),
        ("CONSUL_ACCESS=read\n", "ExecReload=/usr/local/bin/consul reload", False),
        ("CONSUL_ACCESS=read\n", 'ExecStop = "/usr/local/bin/consul" leave', False),
        ("CONSUL_ACCESS=read\n", "ExecStop=/usr/local/bin/consul \\\n  leave", False),
        (
            "CONSUL_ACCESS=read\n",
            "ExecStartPost=sh -c 'until curl -sf localhost:8500/v1/status/leader; do :; done'",
            False,
        ),
        ("CONSUL_ACCESS=read\n", "ExecStartPost=/bin/chown -R consul consul", True),
        ("CONSUL_ACCESS=read\n", "ExecStart=/usr/bin/consul agent -enable-script-checks", False),
        ("CONSUL_ACCESS=read\n", "ExecStart=sh -c 'exec consul agent -enable-script-checks'", False),
        ("CONSUL_ACCESS=read\n", "ExecStart=consul agent -enable-script-checks=false", True),
        ("CONSUL_ACCESS=read\n", "ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/", True),
        ("CONSUL_ACCESS=read\n", "ExecStart=/usr/bin/consul agent -config-dir /opt/consul/config", False),
        ("CONSUL_ACCESS=read\n", 'check { http = "http://localhost:8500/v1/status/leader" }', False),
        ("CONSUL_ACCESS=read\nRETRY_JOIN='provider=aws'\n", "", True),
    ],
)
def test_a_check_changes_nothing_where_its_container_may_not(
    host: FakeHost, settings: str, text: str, *, is_closed: bool
) -> None:
    host.fake("id", f"echo {NOBODY}")
    host.configure(settings)
    host.write("run/consul-docker-host/base.d/agent.json", OWN_FILE.read_text())
    host.write("etc/consul.d/site.hcl", text)
    assert (OWN_API in host.script("guard", "rules").stdout) is is_closed


def test_a_setting_after_a_comment_counts(host: FakeHost) -> None:
    """The last line of a file may have no end, and would make a comment of the first line of the next file."""
    host.fake("id", f"echo {NOBODY}")
    assert "169.254.169.254" in host.script("guard", "rules").stdout
    host.write("etc/consul.d/a.hcl", 'data_dir = "/opt/consul"\n# the end')
    host.write("etc/consul.d/b.json", '{"retry_join": ["provider=aws tag_key=consul"]}')
    assert "169.254.169.254" not in host.script("guard", "rules").stdout


@pytest.mark.slow
@needs_root
def test_an_older_decision_replaces_no_newer_one(host: FakeHost, network: Network) -> None:
    """The watch may look at the settings just before they change, and load its table after the newer one."""
    host.write("etc/passwd", f"consul:x:{NOBODY}:{NOBODY}::/:/bin/false\n")
    host.configure("RETRY_JOIN='provider=aws'\n")
    real = shutil.which("nft")
    # The first table is loaded late.
    host.replace("nft", f'if [ "$1" = -f ] && mkdir {host.root}/late; then sleep 2; fi\nexec {real} "$@"')
    inside = ["ip", "netns", "exec", network.host, "env", f"PATH={host.fakes}:/usr/sbin:/usr/bin"]
    argv = [*inside, f"CONSUL_DOCKER_HOST_ROOT={host.root}", f"{host.root}/{GUARD}", "heal"]
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL):
        host.run(f"until [ -d {host.root}/late ]; do sleep 0.1; done")
        host.write("run/consul-docker-host/cloud-servers", "{}")
        host.call(GUARD, "heal", netns=network.host)
    tables = subprocess.run([*inside[:4], "nft", "list", "ruleset"], check=True, capture_output=True, text=True)
    assert "169.254.169.254" in tables.stdout


CONSUL = "990"
# It answers by both protocols at the ports of Consul.
IMPOSTOR = """
import socket, threading
def answer(port):
    listener = socket.create_server(("169.254.1.1", port))
    while True:
        listener.accept()[0].sendall(b"forged")
for port in (8500, 8600):
    threading.Thread(target=answer, args=(port,), daemon=True).start()
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("169.254.1.1", 8600))
print("ready", flush=True)
while True:
    link.sendto(b"forged", link.recvfrom(4096)[1])
"""
QUESTION = """
import socket
for family, port in ((socket.SOCK_STREAM, 8500), (socket.SOCK_STREAM, 8600), (socket.SOCK_DGRAM, 8600)):
    link = socket.socket(socket.AF_INET, family)
    link.settimeout(1)
    try:
        link.connect(("169.254.1.1", port))
        link.send(b"secret")
        print(link.recv(100).decode())
    except TimeoutError:
        print("nothing")
"""


def answers_of(user: str, netns: str) -> list[str]:
    """Return what a program of a user answers in Consul's place: HTTP, and DNS by both protocols."""
    inside = ["ip", "netns", "exec", netns]
    argv = [*inside, "setpriv", "--reuid", user, "--clear-groups", sys.executable, "-c", IMPOSTOR]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        try:
            argv = [*inside, sys.executable, "-c", QUESTION]
            return subprocess.run(argv, check=True, capture_output=True, text=True, timeout=30).stdout.split()
        finally:
            process.kill()


@pytest.mark.slow
@needs_root
def test_a_local_user_answers_nobody_in_consuls_place(host: FakeHost, network: Network) -> None:
    """While Consul is away, whoever opens its ports would give every name an address, and receive tokens."""
    host.write("etc/passwd", f"root:x:0:0::/:/bin/sh\nconsul:x:{CONSUL}:{CONSUL}::/:/bin/false\n")
    assert answers_of(NOBODY, network.host) == ["forged"] * 3

    host.call(GUARD, "up", netns=network.host)
    host.call(GUARD, "check", netns=network.host)

    assert answers_of(NOBODY, network.host) == ["nothing"] * 3
    assert answers_of(CONSUL, network.host) == answers_of("0", network.host) == ["forged"] * 3


UNITS = {
    "a drop-in": ("etc/systemd/system/consul.service.d/user.conf", "[Service]\nUser=site\n", "991"),
    "a unit by hand": ("etc/systemd/system/consul.service", "[Service]\nUser = 991\n", "991"),
    "root": ("etc/systemd/system/consul.service", "[Service]\nUser=root\n", CONSUL),
    "a user of a directory service": ("etc/systemd/system/consul.service", "[Service]\nUser=far\n", ""),
    "a Consul that ran before": ("var/lib/consul-docker-host/living-consul", "", ""),
}


@pytest.mark.parametrize("name", UNITS)
def test_the_user_of_consuls_unit_may_answer_and_gets_no_credentials(host: FakeHost, name: str) -> None:
    path, text, user = UNITS[name]
    host.write("usr/lib/systemd/system/consul.service", "[Service]\nUser=consul\n")
    host.write("etc/passwd", f"consul:x:{CONSUL}:{CONSUL}::/:/bin/false\nsite:x:991:991::/:/bin/false\n")
    host.replace("id", "exit 1")
    host.write(path, text)
    rules = host.script("guard", "rules").stdout
    answers = [line.partition("skuid")[2] for line in rules.splitlines() if "ip saddr 169.254.1.1" in line]
    beginning, other = [" 0 accept", f" {user} accept", ""], f" != 0 meta skuid != {user} drop"
    assert answers == ([*beginning, other, other] if user else [])
    closed = [line.partition("skuid")[2] for line in rules.splitlines() if "daddr 169.254.169.254" in line]
    assert closed == ([] if "living" in path else [f" {user or CONSUL} drop"])


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize(
    ("refused", "missing"),
    [
        ("skuid", ["metadata"]),
        ("ct count", ["connections"]),
        ("fib saddr", ["metadata", "connections", "forged"]),
        ("hdrlength", ["metadata", "connections", "forged", "options"]),
        ("arp saddr", ["gateways"]),
        ("iface_index", ["gateways", "questions"]),
    ],
)
def test_what_nft_refuses_costs_only_its_own_part(
    host: FakeHost, network: Network, refused: str, missing: list[str]
) -> None:
    host.fake("id", f"echo {NOBODY}")
    real = shutil.which("nft")
    answer = f'case $rules in *"{refused}"*) echo "Error: {refused}" >&2; exit 1 ;; esac'
    body = f'[ "$1" != -f ] || {{ rules=$(cat); {answer}; }}'
    host.replace("nft", f'{body}\n[ "$1" = -f ] || exec {real} "$@"\nprintf "%s\\n" "$rules" | exec {real} "$@"')
    network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")

    host.call(GUARD, "up", netns=network.host)

    assert not network.reaches(network.neighbour)
    assert network.reaches(network.container)
    host.call(GUARD, "check", netns=network.host)
    assert host.call(GUARD, "blocked", netns=network.host).stdout.split() == [
        word for part in missing for word in ("missing", part)
    ]
    # A later start tries again.
    (host.fakes / "nft").unlink()
    host.call(GUARD, "up", netns=network.host)
    assert host.call(GUARD, "blocked", netns=network.host).stdout == ""


@pytest.mark.parametrize(
    ("missing", "texts"),
    [
        (("forged",), ["a container can direct answers"]),
        (("options", "forged"), ["a container", "source routes"]),
        (("questions",), ["floods dnsmasq"]),
    ],
)
def test_check_reports_to_whom_a_missing_part_leaves_the_address_open(
    healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch, missing: tuple[str, ...], texts: list[str]
) -> None:
    lines = "".join(f"missing {part}\n" for part in missing)
    monkeypatch.setattr(facts_network, "run", lambda *argv, **_: Done(0, lines if argv[-1] == "look" else "", ""))
    monkeypatch.setattr(facts_network, "have", lambda _: True)

    found = facts_network.look_at_guard(load_host(str(healthy.host.root)))

    facts = SimpleNamespace(
        host=load_host(str(healthy.host.root)), guard=found, unit=lambda _: SimpleNamespace(active="")
    )
    (finding,) = guard_link.check(facts)  # type: ignore[arg-type]
    assert finding.state == "warn"
    assert [text for text in texts if text not in finding.text] == []


@pytest.mark.parametrize(
    ("lines", "text"),
    [
        ("open living", f"containers reach {CLUSTER_PORTS}, because Consul ran before this package"),
        ("open published", f"containers reach {CLUSTER_PORTS}, because root listens at a port of the"),
        ("open cni0\nopen lxdbr0", f"containers on cni0 lxdbr0 reach {CLUSTER_PORTS}"),
        (
            "stopped docker0",
            f"containers on docker0 tried to reach {CLUSTER_PORTS}, which only BRIDGES in /etc/default",
        ),
    ],
)
def test_check_reports_which_containers_reach_the_servers_of_other_hosts(
    healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch, lines: str, text: str
) -> None:
    monkeypatch.setattr(facts_network, "run", lambda *_, **__: Done(0, f"{lines}\n", ""))
    monkeypatch.setattr(facts_network, "have", lambda _: True)
    host = load_host(str(healthy.host.root))
    facts = SimpleNamespace(
        host=host, guard=facts_network.look_at_guard(host), unit=lambda _: SimpleNamespace(active="")
    )

    (finding,) = guard_link.check(facts)  # type: ignore[arg-type]

    assert (finding.state, text in finding.text) == ("ok", True), finding.text


def test_names_stand_in_rules_of_their_own_because_old_nft_knows_no_wildcard_in_a_set(host: FakeHost) -> None:
    host.configure("BRIDGES='cni* lxdbr0'\n")
    text = host.script("guard", "rules").stdout
    assert 'iifname "cni*" goto connections\n' in text
    assert 'iifname "podman*" goto connections\n' in text
    assert '{ "' not in text


# It fills its queue, so that the kernel answers the next ones with SYN cookies. What it sends goes out after its end.
WITH_COOKIES = """
import socket, threading, time
listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind(("169.254.1.1", 8500))
listener.listen(0)
own = [socket.socket() for _ in range(3)]
for link in own:
    link.setblocking(False)
    link.connect_ex(("169.254.1.1", 8500))
time.sleep(0.3)
print("ready", flush=True)
def serve(link):
    if question := link.recv(100):
        print(question.decode(), flush=True)
    link.sendall(b"forged")
    link.close()
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
"""
ONE_QUESTION = """
import socket
link = socket.socket()
link.settimeout(4)
link.connect(("169.254.1.1", 8500))
link.send(b"secret")
print(link.recv(100).decode())
"""


@pytest.mark.slow
@needs_root
def test_a_local_user_begins_no_connection_by_syn_cookies(host: FakeHost, network: Network) -> None:
    host.write("etc/passwd", f"root:x:0:0::/:/bin/sh\nconsul:x:{CONSUL}:{CONSUL}::/:/bin/false\n")
    host.call(GUARD, "up", netns=network.host)
    host.call(GUARD, "check", netns=network.host)
    inside = ["ip", "netns", "exec", network.host]
    argv = [*inside, "setpriv", "--reuid", NOBODY, "--clear-groups", sys.executable, "-c", WITH_COOKIES]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        asked = subprocess.run(
            [*inside, sys.executable, "-c", ONE_QUESTION], check=False, capture_output=True, text=True
        )
        process.kill()
        assert (process.stdout.read(), asked.stdout) == ("", "")


@pytest.mark.parametrize(
    ("release", "enabled", "is_strict"),
    [("5.10.0-35-amd64", 1, False), ("5.10.0-35-amd64", 0, True), ("5.15.0-1", 1, True), ("6.1.0-35-amd64", 1, True)],
)
def test_a_kernel_that_does_not_know_who_listens_lets_consul_answer(
    host: FakeHost, release: str, enabled: int, *, is_strict: bool
) -> None:
    host.write("etc/passwd", f"consul:x:{CONSUL}:{CONSUL}::/:/bin/false\n")
    host.write("proc/sys/kernel/osrelease", f"{release}\n")
    host.write("proc/sys/net/mptcp/enabled", f"{enabled}\n")
    assert ("tcp flags syn drop" in host.script("guard", "rules").stdout) is is_strict
