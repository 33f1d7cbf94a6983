"""Whose value of a key takes effect: that of the build, of the administrator's file, or of the settings file's line.

A real agent is started with what is rendered and asked what it made of it. Each key has a column for each of the eight
hosts: with or without a file, with or without lines, and on which Consul ran before the package or not.
"""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from host_program import state
from host_program.consul import advertise, releases
from tests.host.conftest import SCRIPTS, FakeHost, needs_root, render
from tests.host.inplace import run_in_place
from tests.host.judge import Judge, start_judge
from tests.support.needs import need

BUILT_IN = """
[consul]
datacenter = "built"
node_name = "built"
retry_join = ["10.0.0.7"]
open_gossip = "yes"
domain = "built"
log_level = "WARN"

[dns]
ttl = 2
"""
THEIR_PATH, OUR_PATH = "/v1/theirs", "/v1/snapshot"
THEIRS = {
    "datacenter": "file",
    "node_name": "file",
    "server": True,
    "bootstrap_expect": 3,
    "retry_join": ["10.0.0.8"],
    "bind_addr": "127.0.0.1",
    "client_addr": "127.0.0.2",
    "addresses": {"dns": "127.0.0.3"},
    "ports": {"dns": 8601},
    "domain": "file",
    "log_level": "ERROR",
    "acl": {"enabled": True, "default_policy": "allow"},
    "dns_config": {"node_ttl": "9s"},
    "http_config": {"block_endpoints": [THEIR_PATH], "allow_write_http_from": ["127.0.0.0/8"]},
}
LINES = """
DATACENTER=line
NODE_NAME=line
ROLE=client
HOST_IP=10.0.0.6
RETRY_JOIN="10.0.0.9"
ACL=off
CONSUL_ACCESS=dns
"""
# What the host has: F is the administrator's file, L are lines; -: neither.
HOSTS = ("-", "F", "L", "FL")
OURS = "169.254.1.1"
NETWORK = f"""
ip link set lo up && ip address add {OURS}/32 dev lo && ip link add uplink type veth peer name other &&
ip address add 10.0.0.5/24 dev uplink && ip address add 10.0.0.6/24 dev uplink && ip link set other up &&
ip link set uplink up && ip route add default via 10.0.0.1 dev uplink"""
NAME = "the host's own name"
# Key of the agent: its value on a new host, by HOSTS, and on one whose Consul ran before, which keeps Consul's own.
TABLE: dict[str, tuple[tuple[Any, Any, Any, Any], tuple[Any, Any, Any, Any]]] = {
    "Datacenter": (("built", "file", "line", "line"), ("dc1", "file", "line", "line")),
    "NodeName": (("built", "file", "line", "line"), (NAME, "file", "line", "line")),
    "ServerMode": ((False, True, False, False), (False, True, False, False)),
    "BootstrapExpect": ((0, 3, 0, 0), (0, 3, 0, 0)),
    "RetryJoinLAN": (
        (["10.0.0.7"], ["10.0.0.8"], ["10.0.0.9"], ["10.0.0.8", "10.0.0.9"]),
        ([], ["10.0.0.8"], ["10.0.0.9"], ["10.0.0.8", "10.0.0.9"]),
    ),
    "BindAddr": (
        ("10.0.0.5", "127.0.0.1", "10.0.0.6", "10.0.0.6"),
        ("0.0.0.0", "127.0.0.1", "10.0.0.6", "10.0.0.6"),  # noqa: S104 - nothing is bound
    ),
    "AdvertiseAddrLAN": (
        ("10.0.0.5", "127.0.0.1", "10.0.0.6", "10.0.0.6"),
        ("10.0.0.5", "127.0.0.1", "10.0.0.6", "10.0.0.6"),
    ),
    "ClientAddrs": (
        ([OURS, "127.0.0.1"], ["127.0.0.2", OURS], [OURS, "127.0.0.1"], ["127.0.0.2", OURS]),
        ([OURS, "127.0.0.1"], ["127.0.0.2", OURS], [OURS, "127.0.0.1"], ["127.0.0.2", OURS]),
    ),
    "DNSPort": ((8600, 8601, 8600, 8601), (8600, 8601, 8600, 8601)),
    "DNSDomain": (("built", "file", "built", "file"), ("consul", "file", "consul", "file")),
    "DNSNodeTTL": (("2s", "9s", "2s", "9s"), ("0s", "9s", "0s", "9s")),
    "DNSUseCache": ((True, False, False, False), (False, False, False, False)),
    "DNSRecursors": (([OURS], [], [OURS], []), ([], [], [], [])),
    "log_level": (("WARN", "ERROR", "WARN", "ERROR"), ("INFO", "ERROR", "INFO", "ERROR")),
    "blocked": (
        ({OUR_PATH}, {THEIR_PATH}, {OUR_PATH}, {OUR_PATH, THEIR_PATH}),
        (set(), {THEIR_PATH}, {OUR_PATH}, {OUR_PATH, THEIR_PATH}),
    ),
    "AllowWriteHTTPFrom": (
        ([], ["127.0.0.0/8", f"{OURS}/32"], [], ["127.0.0.0/8", f"{OURS}/32"]),
        ([], ["127.0.0.0/8", f"{OURS}/32"], [], ["127.0.0.0/8", f"{OURS}/32"]),
    ),
    "ACLsEnabled": ((False, True, False, False), (False, True, False, False)),
}


@pytest.fixture(scope="module")
def judges(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[tuple[str, bool], Judge]]:
    """Start an agent for each host, all at once; by what the host has, and whether Consul ran before the package."""
    need("root", "iproute2")
    started: dict[tuple[str, bool], Judge] = {}
    try:
        for is_existing in (False, True):
            for name in HOSTS:
                folder = tmp_path_factory.mktemp("layers")
                (folder / "fakes").mkdir()
                host = FakeHost(root=render(folder / "root", BUILT_IN), fakes=folder / "fakes")
                started[name, is_existing] = start(host, name, is_existing=is_existing)
        yield started
    finally:
        for judge in started.values():
            judge.end()


def start(host: FakeHost, name: str, *, is_existing: bool) -> Judge:
    """Render what the host has, and start an agent with it."""
    host.replace("ip", "echo '2: uplink    inet 10.0.0.5/24 brd 10.0.0.255 scope global uplink'")
    (host.root / "etc/consul.d").mkdir()
    if "F" in name:
        host.write("etc/consul.d/site.json", json.dumps(THEIRS))
    if "L" in name:
        host.configure(LINES)
    if is_existing:
        host.write(state.EXISTING_CONSUL.lstrip("/"), "10.0.0.5\n")
    host.script("render", "consul", "--render")
    run, data = host.root / "run/consul-docker-host", host.root / "opt/consul"
    data.mkdir(parents=True)
    folders = (run / "base.d", host.root / "etc/consul.d", run / "consul.d")
    arguments = [f"-data-dir={data}", *(f"-config-dir={folder}" for folder in folders)]
    return start_judge(arguments, host.root / "log", network=NETWORK, address=OURS)


# The agent of F is a server with ACLs and without a leader.
ANSWERS = pytest.mark.needs_consul(releases.EARLY_ANONYMOUS)


@pytest.mark.parametrize("is_existing", [False, True], ids=["new", "existing"])
@pytest.mark.parametrize("name", [pytest.param(name, marks=[ANSWERS] * (name == "F")) for name in HOSTS])
@pytest.mark.slow
def test_the_agent_has_the_value_that_ranks_highest(
    judges: dict[tuple[str, bool], Judge], name: str, is_existing: bool
) -> None:
    output = judges[name, is_existing].ask()
    wanted = {key: columns[is_existing][HOSTS.index(name)] for key, columns in TABLE.items()}
    output["blocked"] = {path for path in (THEIR_PATH, OUR_PATH) if path in (output["HTTPBlockEndpoints"] or ())}
    output["DNSDomain"] = output["DNSDomain"].rstrip(".")
    output["log_level"] = output["Logging"]["LogLevel"]
    found: dict[str, Any] = {key: output[key] if output[key] is not None else [] for key in TABLE}
    if wanted["NodeName"] == NAME:
        del wanted["NodeName"], found["NodeName"]
    assert found == wanted


@needs_root
@pytest.mark.parametrize("line", ["HOST_IP=fd00:16::5\n", ""], ids=["named", "by the default route"])
def test_an_agent_is_at_its_ipv6_address(host: FakeHost, line: str) -> None:
    """Its network has no IPv4."""
    host.configure(line)
    network = (
        f"ip link set lo up && ip address add {OURS}/32 dev lo && ip link add uplink type veth peer name other && "
        "ip link set other up && ip link set uplink up && ip address add fd00:16::5/64 dev uplink nodad && "
        "ip route add default via fd00:16::1"
    )
    rendered = host.root / "rendered"
    run_in_place(host, f"{network}; /{SCRIPTS}/render consul --render; cp -r /run/consul-docker-host {rendered}")
    data = host.root / "opt/consul"
    data.mkdir(parents=True)
    arguments = [f"-data-dir={data}", *(f"-config-dir={rendered}/{name}" for name in ("base.d", "consul.d"))]
    judge = start_judge(arguments, host.root / "log", network=network, address=OURS)
    try:
        found = judge.ask()
    finally:
        judge.end()
    assert found["AdvertiseAddrLAN"] == "fd00:16::5"


@pytest.mark.slow
@needs_root
def test_consul_looks_for_the_default_route_only_if_there_is_one(host: FakeHost) -> None:
    show = f"/{SCRIPTS}/render consul --now >/dev/null; cat /run/consul-docker-host/base.d/address.json"
    network = "ip link add up0 type bridge && ip address add 10.9.8.7/24 dev up0 && ip link set up0 up"
    route = "ip route add default via 10.9.8.1"
    before, after = run_in_place(host, f"{network}; {show}; {route}; {show}").stdout.splitlines()
    assert json.loads(before) == {"bind_addr": "10.9.8.7"}
    assert json.loads(after) == {"bind_addr": advertise.DEFAULT_ROUTE}
