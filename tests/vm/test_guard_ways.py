"""Scenario: which ways lead to the address, on the kernels of Debian 12 and 13. Each is open without the guard's table.

The neighbours and containers are network namespaces of the guest itself, so that one machine for each kernel is enough.
All ways are there at the same time, each with a namespace and networks of its own.
"""

import contextlib
import dataclasses
import inspect
import json
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.machines import knock, wireguard
from tests.support.machines.guest import Guest
from tests.support.machines.hosts import SETTINGS_PATH, ifupdown, wait_for_leader
from tests.support.machines.lan import NETWORK
from tests.support.packages import ADDRESS
from tests.vm.conftest import Lab, boot

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]  # the first test of a machine waits for its boot
NUMBER = 7
GUARD = "/usr/lib/consul-docker-host/guard"
OPEN, CLOSED = {"tcp 8500", "udp 53", "the host"}, {"the host"}

# Words of `ip link add` for the interface at each end of a wire. An ipvlan in mode l3 does not answer ARP.
TUNNEL = "local {wire}.{own} remote {wire}.{peer}"
NEIGHBOURS = {
    "macvlan": "link {link} type macvlan mode passthru",
    "VLAN": "link {link} type vlan id 7",
    "ipvlan l2": "link {link} type ipvlan mode l2",
    "ipvlan l3s": "link {link} type ipvlan mode l3s",
    "VXLAN": f"type vxlan id 5 dstport 4789 {TUNNEL}",
    "Geneve": "type geneve id 5 remote {wire}.{peer}",
    "GRE": f"type gre {TUNNEL}",
    "GRE with Ethernet": f"type gretap {TUNNEL}",
    "IP-in-IP": f"type ipip {TUNNEL}",
    "WireGuard": "type wireguard",
}
# These have no interface at the other end.
ONE_SIDED = ("VRF", "IPsec")
# Interfaces that Docker's drivers give to containers. The host has one of the same kind, because it reaches such
# containers in no other way.
DRIVERS = {
    "macvlan": "type macvlan mode bridge",
    "ipvlan l2": "type ipvlan mode l2",
    "ipvlan l3": "type ipvlan mode l3",
    "ipvlan l3s": "type ipvlan mode l3s",
}
BRIDGES = {"bridge": "br-0123456789ab", "bridge in a VRF": "br-0123456789cd"}
WAYS = [
    *(f"neighbour, {kind}" for kind in (*NEIGHBOURS, *ONE_SIDED)),
    *(f"container, {kind}" for kind in (*DRIVERS, *BRIDGES)),
]
# The kernel routes these packets by the uplink alone, so they get no answer without the guard either.
NEVER_OPEN = ("container, ipvlan l3", "container, ipvlan l3s")
Answers = dict[str, set[str]]


class Way:
    """A way by its number, here 1: a namespace w1, an interface wire1 (10.99.1.0/24), way1 above it (10.98.1.0/24).

    The host has the first address of each network, and the namespace the second one.
    """

    def __init__(self, name: str) -> None:
        who, self.kind = name.split(", ")
        number = WAYS.index(name) + 1
        self.namespace, self.link, self.way = f"w{number}", f"wire{number}", f"way{number}"
        self.lower, self.upper = f"10.99.{number}", f"10.98.{number}"
        self.gateway = f"{self.lower if self.kind in {'VRF', *BRIDGES} else self.upper}.1"
        # Lines of `ip -batch` for the host, and for the namespace.
        self.lines: tuple[list[str], list[str]] = ([f"netns add {self.namespace}"], [])
        if who == "neighbour":
            self._add_neighbour()
        elif self.kind in BRIDGES:
            self._add_bridge(BRIDGES[self.kind])
        else:
            self._add_driver()
        self._ip(2, f"route add {ADDRESS} via {self.gateway}")

    def _ip(self, end: int, words: str) -> None:
        self.lines[end - 1].append(words)

    def _connect(self, end: int, device: str, network: str) -> None:
        self._ip(end, f"address add {network}.{end}/24 dev {device}")
        self._ip(end, f"link set {device} up")

    def _add_neighbour(self) -> None:
        self._ip(1, f"link add {self.link} type veth peer name {self.link} netns {self.namespace}")
        for end in (1, 2):
            self._connect(end, self.link, self.lower)
        if self.kind == "VRF":
            self._add_vrf(self.link)
        elif self.kind == "IPsec":
            self._add_ipsec()
        else:
            for end, peer in ((1, 2), (2, 1)):
                words = NEIGHBOURS[self.kind].format(link=self.link, wire=self.lower, own=end, peer=peer)
                self._ip(end, f"link add name {self.way} {words}")
                self._connect(end, self.way, self.upper)

    def _add_vrf(self, device: str) -> None:
        self._ip(1, f"link add name {self.way} up type vrf table 1{self.way.removeprefix('way')}")
        self._ip(1, f"link set {device} master {self.way}")
        # dnsmasq answers from outside the VRF, and finds no way back otherwise.
        self._ip(1, f"route add {self.lower}.0/24 dev {device}")

    def _add_ipsec(self) -> None:
        for end in (1, 2):
            self._ip(end, f"address add {self.upper}.{end}/24 dev {self.link}")
            for own, peer in ((1, 2), (2, 1)):
                ends = f"src {self.lower}.{own} dst {self.lower}.{peer} proto esp"
                key = f"aead 'rfc4106(gcm(aes))' 0x{'11' * 20} 128"
                self._ip(end, f"xfrm state add {ends} spi {own} reqid 1 mode tunnel {key}")
                packets = f"dir {'out' if own == end else 'in'} {'dst' if own == 1 else 'src'} {self.upper}.2/32"
                self._ip(end, f"xfrm policy add {packets} tmpl {ends} reqid 1 mode tunnel")

    def _add_driver(self) -> None:
        self._ip(1, f"link add {self.link} up type dummy")
        self._ip(1, f"link add link {self.link} name {self.way} {DRIVERS[self.kind]}")
        self._ip(1, f"link add link {self.link} name inner {DRIVERS[self.kind]}")
        self._ip(1, f"link set inner netns {self.namespace} name {self.way}")
        for end in (1, 2):
            self._connect(end, self.way, self.upper)

    def _add_bridge(self, bridge: str) -> None:
        self._ip(1, f"link add {bridge} type bridge")
        self._ip(1, f"link add {self.link} up master {bridge} type veth peer name {self.link} netns {self.namespace}")
        self._connect(1, bridge, self.lower)
        self._connect(2, self.link, self.lower)
        if self.kind == "bridge in a VRF":
            self._add_vrf(bridge)


# Packets are taken from wherever they come, and programs that listen everywhere do so in VRFs as well. udev's rules
# would keep the processor busy for a second with each interface.
BEGIN = """
udevadm control --stop-exec-queue
sysctl -q -w net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0
sysctl -q -w net.ipv4.tcp_l3mdev_accept=1 net.ipv4.udp_l3mdev_accept=1
ip -batch /var/tmp/host
"""


def make_ways(host: Guest) -> None:
    """Make all ways with few programs, because each start of one takes half a second."""
    ways = [Way(name) for name in WAYS]
    host.put("/var/tmp/host", "".join(f"{line}\n" for way in ways for line in way.lines[0]))
    host.put("/var/tmp/wireguard.py", inspect.getsource(wireguard))
    lines = [BEGIN]
    for way in ways:
        lines += [f"ip -n {way.namespace} -batch - <<END", *way.lines[1], "END"]
        if way.kind == "WireGuard":
            for own, peer, enter in ((1, 2, ""), (2, 1, f"ip netns exec {way.namespace} ")):
                keys = f"{wireguard.KEYS[own - 1][0]} {wireguard.KEYS[peer - 1][1]}"
                lines.append(f"{enter}python3 -IB /var/tmp/wireguard.py {way.way} {keys} {way.lower}.{peer}")
    host.put("/var/tmp/ways", "\n".join([*lines, ""]))
    host.run("sh -ex /var/tmp/ways", seconds=120)


def settle(guests: Sequence[Guest]) -> None:
    """Let the host boot and found its cluster."""
    boot(guests)
    for guest in guests:
        wait_for_leader(guest)


@pytest.fixture(scope="module", params=["debian-12", "debian-13"])
def host(request: pytest.FixtureRequest, lab: Lab) -> Iterator[Guest]:
    """Give a cluster of one with all ways to it, whose guard nobody restores."""
    server = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"}
    name = f"ways-{request.param.rpartition('-')[2]}"
    with contextlib.ExitStack() as stack:
        # The other kernel's machine is switched on when this one is off.
        own = dataclasses.replace(lab, stack=stack)
        plan = own.plan(
            name, NUMBER, distribution=request.param, uplink=ifupdown(NUMBER), is_baked=True, settings=server
        )
        (guest,) = own.resumed(name, plan, settle=settle)
        guest.run("systemctl stop consul-docker-host-watch consul-docker-host-registrator docker.socket docker")
        guest.put("/var/tmp/knock.py", inspect.getsource(knock))
        make_ways(guest)
        yield guest


def ask(host: Guest, *, seconds: int) -> Answers:
    """Return what answers at the other end of each way: the address, and the host itself where the way ends."""
    ways = {name: Way(name) for name in WAYS}
    questions = {
        way.namespace: {
            "tcp 8500": ("tcp", ADDRESS, 8500),
            "udp 53": ("udp", ADDRESS, 53),
            "the host": ("tcp", way.gateway, 9),
        }
        for way in ways.values()
    }
    argv = ["python3", "-IB", "/var/tmp/knock.py", str(seconds), json.dumps(questions)]
    answers = json.loads(host.output(argv, seconds=seconds + 30))
    return {name: set(answers[way.namespace]) for name, way in ways.items()}


@pytest.fixture(scope="module")
def unguarded(host: Guest) -> Answers:
    """Return what answers without the guard's table."""
    host.run(f"{GUARD} down")
    # The first packets may be lost while both ends look for each other.
    ask(host, seconds=10)
    return ask(host, seconds=10)


@pytest.fixture(scope="module")
def guarded(host: Guest, unguarded: Answers) -> Answers:
    """Return what answers with it."""
    host.run(f"{GUARD} up")
    return ask(host, seconds=10)


@pytest.mark.parametrize("way", WAYS)
def test_only_containers_on_bridges_reach_the_address(way: str, unguarded: Answers, guarded: Answers) -> None:
    print(f"{way}: {sorted(unguarded[way])} without the guard, {sorted(guarded[way])} with it")
    assert unguarded[way] == (CLOSED if way in NEVER_OPEN else OPEN)
    assert guarded[way] == (OPEN if way == "container, bridge" else CLOSED)


def test_a_setting_that_names_the_vrf_lets_its_containers_in(host: Guest, guarded: Answers) -> None:
    way = "container, bridge in a VRF"
    host.run(f"echo BRIDGES={Way(way).way} >>{SETTINGS_PATH} && {GUARD} up")
    assert ask(host, seconds=10) == guarded | {way: OPEN}


def test_the_address_is_closed_from_the_shutdown_to_the_end_of_the_next_boot(host: Guest, lab: Lab) -> None:
    """A neighbour with a route to the address asks all the time.

    The kernel may refuse connections before the guard is there and after it has gone, when no program listens.
    """

    def ask_outside(seconds: float) -> set[str]:
        return lab.lan.answers(NUMBER, ADDRESS, source=f"{NETWORK}.66", name="consul.service.consul", seconds=seconds)

    host.run(f"{GUARD} down")
    assert ask_outside(10) >= {"tcp 8500", "udp 53"}
    host.run(f"{GUARD} up")
    answers: set[str] = set()
    rounds = 0
    with ThreadPoolExecutor(max_workers=1) as pool:
        booted = pool.submit(host.reboot)
        while not booted.done():
            answers |= ask_outside(1)
            rounds += 1
        assert booted.result() == "running", host.report()
    wait_for_leader(host)
    answers |= ask_outside(5)
    by_kernel = {answer for answer in answers if answer.endswith(("refused", "icmp 0"))}
    print(f"{rounds} rounds of questions until the end of the boot; where no program listened: {sorted(by_kernel)}")
    assert rounds > 10
    assert answers - by_kernel == set()
