"""A Consul that ran before the package keeps its addresses when our interface appears beside the host's own.

Consul derives addresses from the host's interfaces: it looks for the only private one, or evaluates a template of
go-sockaddr. A real agent is started for each way in which administrators leave that to it.
"""

from collections.abc import Iterator

import pytest

from host_program import state
from tests.host.conftest import FakeHost, needs_root, render
from tests.host.judge import Judge, start_judge
from tests.host.layouts import UNIT, VENDOR, unit
from tests.support.needs import need

OURS, THEIRS, LOOPBACK = "169.254.1.1", "10.0.0.5", "127.0.0.1"
# Our address is on an interface of its own, where Consul counts it as one of the host's private addresses.
NETWORK = f"""
ip link set lo up && ip link add uplink type veth peer name other && ip link add dummy0 type bridge &&
ip address add {THEIRS}/24 dev uplink && ip address add {OURS}/32 dev dummy0 &&
ip link set other up && ip link set uplink up && ip link set dummy0 up &&
ip route add default via 10.0.0.1 dev uplink"""
ALL = '{{ GetAllInterfaces | %s | join \\"address\\" \\" \\" }}'
# For each host its file, and the addresses at which its agent listened for clients.
FILES: dict[str, tuple[str, list[str]]] = {
    "bound to every address": ('bind_addr = "0.0.0.0"', [LOOPBACK]),
    "gossip has an address": (f'serf_lan = "{THEIRS}"', [LOOPBACK]),
    "clients at interfaces by name": (
        f'client_addr = "{ALL}"' % r"include \"name\" \"^(uplink|lo)$\" | include \"type\" \"ipv4\"",
        [LOOPBACK, THEIRS],
    ),
    "clients at all private addresses": (
        f'client_addr = "{ALL}"' % r"include \"rfc\" \"6890\" | include \"type\" \"ipv4\"",
        [LOOPBACK, THEIRS],
    ),
    "bound to what is not the loopback interface": (
        f'bind_addr = "{ALL}"' % r"exclude \"name\" \"^lo$\" | include \"type\" \"ipv4\"",
        [LOOPBACK],
    ),
}


@pytest.fixture(scope="module")
def judges(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Judge]]:
    """Start an agent for each file, all at once."""
    need("root", "iproute2")
    started: dict[str, Judge] = {}
    try:
        for name, (text, _) in FILES.items():
            folder = tmp_path_factory.mktemp("addresses")
            (folder / "fakes").mkdir()
            started[name] = start(FakeHost(root=render(folder / "root"), fakes=folder / "fakes"), text)
        yield started
    finally:
        for judge in started.values():
            judge.end()


def start(host: FakeHost, text: str) -> Judge:
    """Render for an existing Consul with this file, and start an agent with all three directories."""
    host.replace("ip", f"echo '2: uplink    inet {THEIRS}/24 brd 10.0.0.255 scope global uplink'")
    host.write("etc/consul.d/site.hcl", text)
    host.write(state.EXISTING_CONSUL.lstrip("/"), f"{THEIRS}\n")
    host.script("render", "consul", "--render")
    run, data = host.root / "run/consul-docker-host", host.root / "opt/consul"
    data.mkdir(parents=True)
    folders = (run / "base.d", host.root / "etc/consul.d", run / "consul.d")
    arguments = [f"-data-dir={data}", *(f"-config-dir={folder}" for folder in folders)]
    return start_judge(arguments, host.root / "log", network=NETWORK, address=OURS)


@pytest.mark.parametrize("name", FILES)
def test_an_existing_consul_keeps_its_addresses_and_gains_ours(judges: dict[str, Judge], name: str) -> None:
    output = judges[name].ask()
    assert output["AdvertiseAddrLAN"] == THEIRS
    assert sorted(output["ClientAddrs"]) == sorted([*FILES[name][1], OURS])


# Roles for Ansible and packages of others put their unit where a distribution does.
@needs_root
@pytest.mark.parametrize("place", [UNIT, VENDOR])
@pytest.mark.parametrize(("lines", "group"), [("Group=bin", "bin"), ("", "daemon")])
def test_the_account_of_the_unit_reads_what_is_rendered(host: FakeHost, place: str, lines: str, group: str) -> None:
    text = unit("/usr/bin/consul agent -config-dir=/etc/consul.d", lines).replace("User=consul", "User=daemon")
    host.write(place, text)
    host.script("render", "consul", "--render")
    for layer in ("base.d", "base.d/client.json", "consul.d"):
        assert (host.root / "run/consul-docker-host" / layer).group() == group
