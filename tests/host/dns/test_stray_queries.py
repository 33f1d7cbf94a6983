"""The real nft keeps a container's queries from the host's other servers only where dnsmasq has to answer them."""

import socket
import subprocess

import dns.message
import pytest

from host_program.dns import plan, stray_queries
from host_program.settings import load_host
from host_program.system import netns
from tests.host.dns.kit import RUNNING, update
from tests.host.dns.site_kit import running_site
from tests.host.dns.test_resolver import RESOLVED
from tests.host.dns_cluster import OURS, wait_until
from tests.support.sites import Site

# A further server of the host, at which nothing listens.
NEXT = "10.53.0.9"
LONG = "a-domain-of-many-bytes.example"
WIRE = """ip link add docker0 up type bridge; ip address add 172.30.0.1/24 dev docker0
ip link add veth0 master docker0 up type veth peer name eth0 netns {0}
nsenter --target {0} --net sh -ec 'ip address add 172.30.0.2/24 dev eth0; ip link set eth0 up
    ip route add default via 172.30.0.1'"""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """Give a function that opens a container's socket, and two servers. Only the first one's queries are redirected."""
    with running_site(tmp_path_factory.mktemp("stray"), Site("denies denies")) as (cluster, trial):
        cluster.start_dnsmasq(f"address=/web.service.consul/{LONG}/notconsul/consul.example/10.9.9.9\n")
        cluster.start("container", "unshare", "--net", "sleep", "600")
        process = cluster.processes["container"].pid
        wait_until(lambda: subprocess.getoutput(f"cat /proc/{process}/comm") == "sleep", "the container")  # noqa: S605
        subprocess.run([*cluster.enter, "sh", "-ec", WIRE.format(process)], check=True)
        servers = trial.stages[0].addresses
        rules = stray_queries.render(OURS, [servers[0], NEXT], ["consul", LONG])
        subprocess.run([*cluster.enter, "nft", "-f", "-"], input=rules, text=True, check=True)

        def connect(kind=socket.SOCK_DGRAM):
            link = netns.inside(f"/proc/{process}/ns/net", lambda: socket.socket(type=kind))
            link.settimeout(5)
            return link

        yield connect, *servers


def is_ours(packet):
    return bool(dns.message.from_wire(packet).answer)


@pytest.mark.parametrize("edns", [None, 0])
@pytest.mark.parametrize(
    ("name", "is_redirected"),
    [
        ("web.service.consul", True),
        (f"{'a' * 63}.{'b' * 63}.web.service.consul", True),
        (f"web.{LONG}", True),
        ("web.notconsul", False),
        ("consul.example", False),
    ],
)
def test_only_consuls_names_are_redirected_and_only_from_the_hosts_servers(site, name, edns, is_redirected):
    connect, *servers = site
    found = []
    for server in servers:
        with connect() as link:
            link.sendto(dns.message.make_query(name, "A", use_edns=edns).to_wire(), (server, 53))
            found.append(is_ours(link.recv(4096)))
    assert found == [is_redirected, False]


def test_a_repetition_by_tcp_is_redirected_too(site):
    connect, server, _ = site
    query = dns.message.make_query("web.service.consul", "A").to_wire()
    with connect() as datagram, connect(socket.SOCK_STREAM) as stream:
        datagram.sendto(query, (server, 53))
        datagram.recv(4096)
        stream.connect((server, 53))
        stream.sendall(len(query).to_bytes(2) + query)
        assert is_ours(stream.recv(4096)[2:])


def test_the_copy_of_a_query_to_another_server_goes_to_dnsmasq(site):
    connect, first, _ = site
    query = dns.message.make_query("consul.example", "A").to_wire()
    with connect() as link:
        for address in (first, NEXT):
            link.sendto(query, (address, 53))
        replies = {source[0]: is_ours(packet) for packet, source in (link.recvfrom(4096), link.recvfrom(4096))}
    assert replies == {first: False, NEXT: True}


def test_only_the_copy_of_a_query_to_dnsmasq_is_dropped(site):
    connect, _, server = site
    copied, other = (dns.message.make_query("consul.example", "A", id=number).to_wire() for number in (1, 2))
    with connect() as link:
        for packet, address in ((copied, OURS), (copied, server), (other, server)):
            link.sendto(packet, (address, 53))
        replies = {(packet[:2], source[0]) for packet, source in (link.recvfrom(4096), link.recvfrom(4096))}
        assert replies == {(copied[:2], OURS), (other[:2], server)}
        link.settimeout(0.3)
        with pytest.raises(TimeoutError):
            link.recv(4096)


STUB = {RUNNING: RESOLVED, "etc/resolv.conf": "nameserver 127.0.0.53\n"}
LISTED, PLAIN = "run/systemd/resolve/resolv.conf", {"etc/resolv.conf": "nameserver 10.0.0.1\nnameserver fd00::1\n"}
HOSTS = {
    "our line is added": (PLAIN, []),
    "resolved lists ours first": (STUB | {LISTED: f"nameserver {OURS}\nnameserver 10.0.0.1\n"}, []),
    "resolved lists ours last": (STUB | {LISTED: f"nameserver 10.0.0.1\nnameserver {OURS}\n"}, ["10.0.0.1"]),
    "Docker takes public servers": (STUB | {LISTED: "nameserver 127.0.0.1\n"}, ["8.8.8.8", "8.8.4.4"]),
    "our line is withheld": (PLAIN | {"etc/dnsmasq.d/own.conf": "stop-dns-rebind\n"}, ["10.0.0.1"]),
    "dnsmasq does not answer": (PLAIN | {"etc/dnsmasq.d/own.conf": "port=0\n"}, []),
}


@pytest.mark.usefixtures("booted")
@pytest.mark.parametrize(("files", "others"), HOSTS.values(), ids=HOSTS)
def test_queries_are_redirected_only_where_containers_do_not_ask_dnsmasq_first(host, files, others):
    for path, text in files.items():
        host.write(path, text)
    update(host)
    loaded = load_host(str(host.root))
    assert stray_queries.list_others(loaded, plan.observe_resolver(loaded)) == others
    assert ("dnat" in host.read("run/consul-docker-host/names.nft")) is bool(others)
