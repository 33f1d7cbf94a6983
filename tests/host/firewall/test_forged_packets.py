"""Forged packets and floods of containers and neighbours get past no rule."""

import contextlib
import json
import socket
import struct
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import pytest

from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import FakeHost, needs_root
from tests.host.firewall.common import BRIDGE, GUARD, sysctl
from tests.host.wires import Network, ip

pytestmark = pytest.mark.slow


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


@pytest.mark.long
@needs_root
@pytest.mark.parametrize(("port", "tags"), [(8600, "no tag"), *((53, each) for each in TAGS)])
def test_a_containers_flood_of_queries_leaves_room_for_those_of_others(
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
@pytest.mark.long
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
