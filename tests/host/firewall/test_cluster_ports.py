"""Containers do not reach the ports at which Consul's agents speak to each other."""

import contextlib
import subprocess
import sys
from collections.abc import Iterator

import pytest

from tests.host.conftest import FakeHost, needs_root
from tests.host.firewall.common import BRIDGE, GUARD, NAMING, NOBODY, attach, sysctl
from tests.host.wires import Network, ip


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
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
@pytest.mark.long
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
@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
@needs_root
def test_who_was_kept_from_a_server_is_named(host: FakeHost, routed: Network) -> None:
    attach(routed, BRIDGE)
    host.call(GUARD, "up", netns=routed.host)
    assert host.call(GUARD, "look", netns=routed.host).stdout == ""

    assert not routed.reaches(routed.container, "10.99.0.2", 8300)

    # What was counted is no difference of the rules.
    assert host.call(GUARD, "look", netns=routed.host).stdout == f"stopped {BRIDGE}\n"
