"""Nobody off the host reaches the address; the host's containers do."""

import json
import shutil
import socket
import subprocess
import threading
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from consul_docker_host.testbed.speed import scaled
from host_program.health.checks import guard as guard_check
from host_program.health.finding import Finding
from host_program.health.probes.network import Guard
from host_program.settings import load_host
from tests.host.conftest import FakeHost, needs_root
from tests.host.firewall.common import BRIDGE, GUARD, NAMING, PASSWD, attach
from tests.host.wires import Network, ip

CLUSTER_PORTS = "the cluster's ports (8300, 8301, 8302) of other hosts"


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
@pytest.mark.long
def test_other_bridges_are_dropped_until_a_setting_names_them(host: FakeHost, network: Network, bridge: str) -> None:
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    host.call(GUARD, "up", netns=network.host)
    assert not network.reaches(network.container)

    host.configure(f"BRIDGES={bridge}\n")
    host.call(GUARD, "heal", netns=network.host)

    assert network.reaches(network.container)


@needs_root
@pytest.mark.parametrize("path", NAMING)
@pytest.mark.long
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
                assert link.recv(4096).startswith(b"GET /networks?filters={%22driver%22:[%22bridge%22]} HTTP/1.1")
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
def test_a_bridge_that_docker_does_not_name_is_dropped_and_reported(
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

    assert host.call(GUARD, "heal", netns=network.host).stdout == f"guard of 169.254.1.1 was updated: added {BRIDGE}\n"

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


EARLY = "usr/lib/consul-docker-host/preload-guard"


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


@needs_root
def test_an_upgrade_replaces_a_table_that_lets_stacked_tags_pass(host: FakeHost, network: Network) -> None:
    host.call(GUARD, "up", netns=network.host)
    chain = "chain bridge consul_docker_host tags"
    subprocess.run(["ip", "netns", "exec", network.host, "nft", f"flush {chain}; delete {chain}"], check=True)
    host.call(GUARD, "check", netns=network.host, code=1)

    host.call(GUARD, "up", netns=network.host)

    host.call(GUARD, "check", netns=network.host)


@pytest.mark.long
@needs_root
@pytest.mark.parametrize(
    ("refused", "missing"),
    [
        ("skuid", ["metadata"]),
        ("ct count", ["connections"]),
        ("fib saddr", ["forged"]),
        ("hdrlength", ["options"]),
        ("arp saddr", ["gateways"]),
        ("iface_index", ["questions", "gateways"]),
    ],
)
def test_what_nft_refuses_costs_only_its_own_part(
    host: FakeHost, network: Network, refused: str, missing: list[str]
) -> None:
    host.write("etc/passwd", PASSWD)
    real = shutil.which("nft")
    answer = f'case $rules in *"{refused}"*) echo "Error: {refused}" >&2; exit 1 ;; esac'
    body = f'case $1 in -[cf]) rules=$(cat); {answer} ;; *) exec {real} "$@" ;; esac'
    host.replace("nft", f'{body}\nprintf "%s\\n" "$rules" | exec {real} "$@"')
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
    rendered: Path, missing: tuple[str, ...], texts: list[str]
) -> None:
    finding = checked(rendered, missing=missing)
    assert finding.state == "warn"
    assert [text for text in texts if text not in finding.text] == []


def checked(root: Path, **found: Any) -> Finding:
    """Return what `check` says about a guard that is in place."""
    guard = Guard(has_nft=True, is_current=True, refused=(), **found)
    facts = SimpleNamespace(host=load_host(str(root)), guard=guard, unit=lambda _: SimpleNamespace(active=""))
    (finding,) = guard_check.check(facts)  # type: ignore[arg-type]
    return finding


@pytest.mark.parametrize(
    ("found", "text"),
    [
        ({"open": ("living",)}, f"containers reach {CLUSTER_PORTS}, because Consul ran before this package"),
        ({"open": ("published",)}, f"containers reach {CLUSTER_PORTS}, because root listens at a port of the"),
        ({"open": ("cni0", "lxdbr0")}, f"containers on cni0 lxdbr0 reach {CLUSTER_PORTS}"),
        ({"stopped": ("docker0",)}, f"on docker0 tried to reach {CLUSTER_PORTS}, which only BRIDGES in /etc/default"),
    ],
)
def test_check_reports_which_containers_reach_the_servers_of_other_hosts(
    rendered: Path, found: dict[str, tuple[str, ...]], text: str
) -> None:
    finding = checked(rendered, **found)
    assert (finding.state, text in finding.text) == ("ok", True), finding.text


def test_names_stand_in_rules_of_their_own_because_old_nft_knows_no_wildcard_in_a_set(host: FakeHost) -> None:
    host.configure("BRIDGES='cni* lxdbr0'\n")
    text = host.script("guard", "rules").stdout
    assert 'iifname "cni*" goto connections\n' in text
    assert 'iifname "podman*" goto connections\n' in text
    assert '{ "' not in text


@needs_root
def test_a_fake_host_does_not_see_the_bridges_of_the_machine_that_runs_the_tests(host: FakeHost) -> None:
    assert "lo:" in host.run(["unshare", "--net", "ip", "-d", "-o", "link", "show"]).stdout
    assert host.run(["ip", "-d", "-o", "link", "show"]).stdout == ""
