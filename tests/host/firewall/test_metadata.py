"""A host with JOIN_TOKEN_COMMAND keeps containers from the cloud's metadata service.

The service is a mock in a namespace of the test, and none of these namespaces has a way out.
"""

import json
import subprocess

import pytest

from host_program.firewall import interfaces, metadata
from host_program.firewall.rules import SERVICES, SERVICES6
from host_program.settings import load_host
from host_program.system import changes, docker
from tests.host.conftest import needs_root
from tests.host.firewall.common import BRIDGE, GUARD, attach
from tests.host.wires import ip

FORMER = "var/lib/consul-docker-host/former-choices/CLOUD_METADATA"
COMMAND = "JOIN_TOKEN_COMMAND='cat /run/token'\n"
# No host forwards a packet to a link-local address of IPv6.
ADDRESSES = [each for each in (*SERVICES, *SERVICES6) if not each.startswith("fe80:")]
# Nothing listens, so an answer is a refusal.
CONNECT = """
import socket, sys
from concurrent.futures import ThreadPoolExecutor
def ask(address):
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, getattr(socket, sys.argv[1])) as link:
        link.settimeout(float(sys.argv[3]))
        try:
            link.connect((address, int(sys.argv[2])))
            link.send(b"?")
            link.recv(1)
        except (ConnectionRefusedError, TimeoutError) as error:
            return isinstance(error, ConnectionRefusedError)
print(*(each for each, answers in zip(sys.argv[4:], ThreadPoolExecutor(16).map(ask, sys.argv[4:])) if answers))
"""


def reached(netns, port=80, kind="SOCK_STREAM", addresses=ADDRESSES, seconds=1.5):
    argv = ["ip", "netns", "exec", netns, "python3", "-c", CONNECT, kind, str(port), str(seconds), *addresses]
    return subprocess.run(argv, check=True, capture_output=True, text=True).stdout.split()


@pytest.fixture
def cloud(host, routed):
    """Give a host with a container, whose neighbour has the addresses of all services."""
    host.replace("systemctl", "exit 1")
    attach(routed, BRIDGE)
    ip("netns", "exec", routed.host, "sysctl", "-q", "net.ipv6.conf.all.forwarding=1")
    for netns, device, subnet in ((routed.neighbour, "uplink", "fd99"), (routed.container, BRIDGE, "fd30")):
        ip("address", "add", f"{subnet}::1/64", "dev", device, "nodad", netns=routed.host)
        ip("address", "add", f"{subnet}::2/64", "dev", "up0", "nodad", netns=netns)
        ip("route", "add", "default", "via", f"{subnet}::1", netns=netns)
    for address in ADDRESSES:
        ip("address", "add", address, "dev", "up0", *["nodad"] * (":" in address), netns=routed.neighbour)
        ip("route", "add", address, "via", "fd99::2" if ":" in address else "10.99.0.2", netns=routed.host)
    # The host looks for an IPv6 neighbour only when its link-local address is ready.
    assert reached(routed.container, seconds=10) == ADDRESSES
    return routed


@needs_root
def test_containers_get_only_dns_and_the_host_gets_everything(host, cloud):
    host.configure(COMMAND)
    host.call(GUARD, "up", netns=cloud.host)
    host.call(GUARD, "check", netns=cloud.host)
    assert reached(cloud.container) == []
    assert reached(cloud.container, 53) == ADDRESSES
    assert reached(cloud.container, 53, "SOCK_DGRAM", ["169.254.169.254", "fd20:ce::254"]) == [
        "169.254.169.254",
        "fd20:ce::254",
    ]
    assert reached(cloud.container, addresses=["10.99.0.2"]) == ["10.99.0.2"]
    assert reached(cloud.host) == ADDRESSES


@needs_root
def test_one_setting_decides_and_an_upgrade_keeps_only_the_networks_of_then(host, cloud):
    for settings, kept, is_open in (
        ("", "", True),
        (f"{COMMAND}CLOUD_METADATA=open\n", "", True),
        ("CLOUD_METADATA=closed\n", "", False),
        (COMMAND, "docker0", False),
        (COMMAND, BRIDGE, True),
        (f"{COMMAND}CLOUD_METADATA=closed\n", BRIDGE, False),
    ):
        host.configure(settings)
        if kept:
            host.write(FORMER, json.dumps({"shop_default": kept}))
        host.call(GUARD, "heal", netns=cloud.host)
        assert reached(cloud.container) == (ADDRESSES if is_open else []), (settings, kept)


@pytest.fixture
def keep(host, monkeypatch):
    """Give a function that returns the kept networks of an upgraded host after these answers of Docker."""
    host.configure(COMMAND)
    host.write(FORMER, "")
    monkeypatch.setattr(metadata, "have", lambda _: True)
    monkeypatch.setattr(docker, "may_ask", lambda: True)

    def record(networks, used, links=()):
        listed = networks and [{"Name": name, "Id": digit * 64} for name, digit in networks.items()]
        containers = [{"NetworkSettings": {"Networks": {name: {}}}} for name in used]
        monkeypatch.setattr(docker, "ask_socket", lambda _, path, **__: listed if "networks" in path else containers)
        monkeypatch.setattr(interfaces, "observe", lambda: interfaces.Network(dict(enumerate(links, 1))))
        assert changes.execute(metadata.record(load_host(str(host.root))))
        return host.read(FORMER) and json.loads(host.read(FORMER)) if (host.root / FORMER).exists() else None

    return record


def test_the_networks_with_containers_are_kept_also_when_they_are_created_again(keep):
    podman = [interfaces.Interface("podman0", "bridge"), interfaces.Interface("veth0", "veth", 1, leads_away=True)]
    wanted = {"shop": "br-aaaaaaaaaaaa", "podman0": "podman0"}
    assert keep({"shop": "a", "empty": "b"}, ["shop", "host"], podman) == wanted
    assert keep({"new": "c"}, ["new"]) == wanted
    assert keep({"shop": "d", "new": "c"}, ["shop", "new"]) == wanted | {"shop": "br-dddddddddddd"}


def test_nothing_is_closed_until_docker_answers(host, keep):
    assert keep(None, []) == ""
    assert not metadata.observe(load_host(str(host.root)), interfaces.Network({})).is_metadata_closed


@pytest.mark.parametrize(
    ("settings", "used"), [(COMMAND, ["host"]), ("", ["shop"])], ids=["no container", "no command"]
)
def test_a_host_that_nothing_can_be_cut_off_from_keeps_nothing(host, keep, settings, used):
    host.configure(settings)
    assert keep({"shop": "a"}, used) is None
