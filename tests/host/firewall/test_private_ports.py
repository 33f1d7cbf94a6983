"""The guard keeps the host's other networks from the ports that applications publish without an address."""

import json
import shutil

import pytest

from host_program.consul import api
from host_program.firewall import port_facts, private_ports
from host_program.firewall.private_ports import Port
from host_program.settings import load_host
from host_program.system import docker
from tests.host.conftest import HOST_PATH, FakeHost, needs_root
from tests.host.firewall.common import BRIDGE, GUARD, attach
from tests.host.wires import Network, ip, make_network

RECORD = "var/lib/consul-docker-host/shop.ports"
RESTRICTED = "var/lib/consul-docker-host/shop.restricted"
ANSWERS = "var/lib/consul-docker-host/ports.seen"
CLUSTER, OTHER = "10.99.0.1", "10.98.0.1"


def entry(published, target, **more):
    return {"mode": "ingress", "target": target, "published": published, "protocol": "tcp", **more}


@pytest.mark.parametrize(
    ("entries", "lines"),
    [
        ([entry("5432", 80)], ["0.0.0.0:5432:80"]),
        ([entry("514", 514, protocol="udp"), entry("515", 515)], ["0.0.0.0:515:515", "0.0.0.0:514:514/udp"]),
        ([{"target": 80}, entry("0", 443)], ["0.0.0.0::80", "0.0.0.0::443"]),
        ([entry(str(port), port + 10) for port in (7002, 7000, 7001)], ["0.0.0.0:7000-7002:7010-7012"]),
        ([entry("7000", 1), entry("7001", 3)], ["0.0.0.0:7000:1", "0.0.0.0:7001:3"]),
        ([entry("7000-7009", 80)], ["0.0.0.0:7000-7009:80"]),
        ([entry(str(port), port) for port in (79, 80, 81)], ["0.0.0.0:79:79", "0.0.0.0:81:81"]),
        ([entry("80", 8000), entry("443", 8443, protocol="udp")], []),
        ([entry("5432", 80, host_ip=address) for address in ("0.0.0.0", "::", "127.0.0.1")], []),  # noqa: S104
    ],
)
def test_a_port_is_private_unless_it_has_an_address_or_is_80_or_443(entries, lines):
    assert [port.opened for port in private_ports.of_services({"db": {"ports": entries}})] == lines


def test_a_service_in_the_network_of_the_host_publishes_nothing():
    assert private_ports.of_services({"db": {"network_mode": "host", "ports": [entry("5432", 80)]}}) == []


@pytest.mark.parametrize(
    ("port", "named", "line"),
    [
        (Port("db", "tcp", "5432", "80"), "port 5432", "0.0.0.0:5432:80"),
        (Port("db", "udp", "", "53"), "the random port for 53/udp", "0.0.0.0::53/udp"),
    ],
)
def test_a_port_is_named_with_the_line_that_keeps_it_open(port, named, line):
    assert port.describe().startswith(f"{named} of db ")
    assert "load balancer" in port.describe()
    assert port.describe().endswith(f'ports: ["{line}"]')


def container(project, service, network, *ports):
    return {
        "Labels": {"com.docker.compose.project": project, "com.docker.compose.service": service},
        "NetworkSettings": {"Networks": {project: {"NetworkID": network * 64}}},
        "Ports": [{"Type": "tcp", "PrivatePort": 80}]
        + [{"IP": "::", "Type": "tcp", "PrivatePort": 80, "PublicPort": port} for port in ports],
    }


def test_docker_names_the_random_ports_and_its_last_answer_stays(host, monkeypatch):
    host.write(RECORD, json.dumps([["web", "tcp", "", "80"]]))
    running = [
        container("shop", "web", "a", 32768, 8080),
        container("shop", "proxy", "a", 80),
        container("own", "web", "b", 32769),
    ]
    monkeypatch.setattr(docker, "may_ask", lambda: True)
    monkeypatch.setattr(docker, "ask_socket", lambda *_, **__: running)
    monkeypatch.setattr(api, "ask", lambda *_, **__: api.Answer(200, {"DebugConfig": {"BindAddr": CLUSTER}}))
    loaded = load_host(str(host.root))
    port_facts.refresh(loaded)
    wanted = port_facts.Seen(CLUSTER, [["ip6", "tcp", "32768"]], [["br-bbbbbbbbbbbb", "tcp", "80"]])
    assert port_facts.last_seen(loaded) == wanted
    host.write(RESTRICTED, host.read(RECORD))
    assert port_facts.ask(loaded).chosen == [["ip6", "tcp", "32768", "restricted"]]

    running = None
    monkeypatch.setattr(api, "ask", lambda *_, **__: api.Answer(0, None))
    assert port_facts.ask(loaded) == wanted


@pytest.fixture
def stranger(host: FakeHost, routed: Network):
    """Give a machine on a second network of the host, which routes everything to the host."""
    host.write("run/systemd/container", "lxc\n")
    ports = [["db", "tcp", "5432", "80"], ["db", "udp", "7000-7002", "7000-7002"], ["web", "tcp", "", "80"]]
    host.write(RECORD, json.dumps(ports))
    host.replace("systemctl", "exit 1")
    attach(routed, BRIDGE)
    with make_network("-other") as other:
        routed.connect(other.container, "second", subnet="10.98.0")
        ip("route", "add", "default", "via", OTHER, netns=other.container)
        yield other.container


@needs_root
def test_a_port_answers_only_at_the_address_of_the_cluster_and_follows_it(host, routed, stranger):
    def reached():
        ways = {
            "cluster": (routed.neighbour, CLUSTER),
            "other": (stranger, OTHER),
            "routed": (stranger, CLUSTER),
            "host": (routed.host, OTHER),
            "container": (routed.container, "169.254.1.1"),
        }
        return [name for name, (netns, address) in ways.items() if routed.reaches(netns, address, 5432)]

    host.configure(f"HOST_IP={CLUSTER}\n")
    host.call(GUARD, "up", netns=routed.host)
    assert reached() == ["cluster", "host", "container"]
    assert routed.reaches(stranger, OTHER, 5433)
    host.call(GUARD, "check", netns=routed.host)

    # The agent keeps its address until it is restarted.
    host.write(ANSWERS, json.dumps([CLUSTER, [], []]))
    host.configure("HOST_INTERFACE=second\n")
    host.call(GUARD, "heal", netns=routed.host)
    assert reached() == ["cluster", "other", "host", "container"]


@needs_root
@pytest.mark.usefixtures("stranger")
def test_a_kernel_that_refuses_these_rules_gets_all_others(host, routed):
    real = shutil.which("nft", path=HOST_PATH)
    host.replace("nft", f'[ $1 = list ] && exec {real} "$@"; sed s/proto-dst/unknown/ | {real} "$@"')
    host.call(GUARD, "up", netns=routed.host)
    assert host.call(GUARD, "blocked", netns=routed.host).stdout == "missing applications\n"


@pytest.mark.long
@needs_root
@pytest.mark.parametrize(
    ("settings", "files", "command", "is_reached"),
    [
        ("", {}, f"route add default via 10.98.0.2 src {OTHER}", True),
        ("", {ANSWERS: '["10.96.0.1", [], []]'}, "route add default via 10.98.0.2", False),
        ("HOST_INTERFACE=wg0", {}, "route add default via 10.98.0.2", False),
        (f"HOST_IP={CLUSTER}\nREGISTRATOR_OPTIONS='-ip {OTHER}'", {}, "link set lo up", True),
        (f"HOST_IP={OTHER}", {}, f"address add {OTHER}/32 dev lo", True),
    ],
    ids=["one network", "the agent's VPN is down", "the VPN is late", "the registrar's address", "on the loopback"],
)
def test_the_address_of_the_cluster_is_found(host, routed, stranger, settings, files, command, is_reached):
    host.configure(f"{settings}\n")
    for path, text in files.items():
        host.write(path, text)
    ip(*command.split(), netns=routed.host)
    host.call(GUARD, "up", netns=routed.host)
    assert routed.reaches(stranger, OTHER, 5432) == is_reached
    host.call(GUARD, "check", netns=routed.host)
