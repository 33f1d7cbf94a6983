"""Scenario: three servers of `init` are restarted at the same moment, and take turns. The tests share the hosts.

A writer runs on every host. The campaign of upgrades needs --long, and --rounds sets
its length.
"""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import pairwise

import pytest

from consul_docker_host.testbed.consul_binary import VERSION
from host_program.consul import releases
from tests.support.members import SECONDS, as_root, form, fresh_hosts, voters
from tests.support.packages import ADDRESS, DIG, NAME
from tests.support.variants import build_variant

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

API = f"http://{ADDRESS}:8500/v1"
RESTART_UNIT = f"{NAME}-restart.service"
# It runs on every host, and notes the key and the time of each write that the cluster has acknowledged.
WRITER = f"""
import itertools, sys, time, urllib.request
for number in itertools.count():
    key = f"{{sys.argv[1]}}-{{number}}"
    try:
        request = urllib.request.Request(f"{API}/kv/load/{{key}}", b"1", method="PUT")
        if urllib.request.urlopen(request, timeout=1).read().strip() == b"true":
            print(key, time.time(), flush=True)
    except Exception:
        pass
    time.sleep(0.2)
"""
REPLACE_PROGRAM = "cp -p /usr/bin/consul /usr/bin/consul.new && mv /usr/bin/consul.new /usr/bin/consul"


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "one", "two", "three", "client") as made:
        form(made[:3], made[3:])
        yield made


@pytest.fixture(scope="module")
def servers(hosts):
    return hosts[:3]


@pytest.fixture(autouse=True)
def first(hosts):
    """Give a host whose journal a failed test shows."""
    return hosts[0]


def at_once(hosts, action):
    with ThreadPoolExecutor(len(hosts)) as pool:
        return list(pool.map(action, hosts))


def process(host):
    return host.output("systemctl show --property=MainPID --value consul.service")


def leader(host):
    return host.run(f"curl -s -m 2 {API}/status/leader", check=False).stdout.strip('"\n').partition(":")[0]


def events(host, since):
    """Yield the time and the text of each line of Consul's journal."""
    for line in host.output(f"journalctl -u consul --since=@{since} --output=short-unix --quiet").splitlines():
        if line[:1].isdigit():
            yield float(line.partition(" ")[0]), line


def absences(host, since):
    """Yield each time from the request to stop Consul until its next process runs as a follower."""
    stopped = 0.0
    for moment, line in events(host, since):
        if "systemd[1]: Stopping " in line:
            stopped = moment
        elif stopped and "Consul agent running!" in line:
            yield stopped, moment
            stopped = 0.0
    assert not stopped, f"{host.name} is not back"


def stops_as_leader(host, since):
    leads, count = False, 0
    for moment, line in events(host, 0):
        # Consul reports "cluster leadership lost" only after its leader's routines have ended.
        if "entering leader state" in line or "entering follower state" in line:
            leads = "entering leader state" in line
        elif "systemd[1]: Stopping " in line:
            count, leads = count + (leads and moment >= since), False
    return count


@dataclass
class Outcome:
    """What a block has done to the cluster."""

    restarts: tuple[int, ...] = ()
    overlaps: int = 0
    leaders_stopped: int = 0
    written: int = 0
    lost: int = 0
    gap: float = 0.0


@contextmanager
def under_writes(hosts):
    """Write through every host during the block, and give its outcome."""
    servers, outcome = hosts[:3], Outcome()
    since = int(hosts[0].output("sleep 1; date +%s"))
    for host in hosts:
        host.put("/root/writer.py", WRITER)
        writer = f"python3 /root/writer.py {host.name}-{since}"
        host.put("/root/written", "")
        host.run(f"systemd-run --collect --unit=writer -p StandardOutput=append:/root/written {writer}")
        host.wait_until("test -s /root/written", 30)
    try:
        yield outcome
    finally:
        end = float(hosts[0].output("date +%s.%N"))
        written = dict(
            line.split()
            for host in hosts
            for line in host.output("systemctl stop writer; cat /root/written").splitlines()
        )
    stored = json.loads(servers[0].output(f"curl -fsS '{API}/kv/load/?keys&consistent'"))
    outcome.written, outcome.lost = len(written), len(written.keys() - {key.removeprefix("load/") for key in stored})
    outcome.gap = max(later - earlier for earlier, later in pairwise(sorted([*map(float, written.values()), end])))
    away = [list(absences(host, since)) for host in servers]
    outcome.restarts = tuple(map(len, away))
    in_order = sorted(each for times in away for each in times)
    outcome.overlaps = sum(later[0] < earlier[1] for earlier, later in pairwise(in_order))
    outcome.leaders_stopped = sum(stops_as_leader(host, since) for host in servers)


def assert_turns(outcome, rounds=1):
    assert outcome.restarts == (rounds,) * 3
    assert (outcome.overlaps, outcome.lost) == (0, 0), outcome
    if releases.has(VERSION, releases.TRANSFER_LEADER):
        assert outcome.leaders_stopped == 0, outcome


def test_a_setting_on_all_servers_at_once_restarts_one_at_a_time(hosts, servers):
    with under_writes(hosts) as outcome:
        outputs = at_once(servers, lambda host: host.run([NAME, "set", f"HOST_IP={host.address()}"], seconds=SECONDS))
    assert_turns(outcome)
    assert sum("another server of the cluster is being restarted" in each.output for each in outputs) >= 2
    assert voters(servers[0]) == {host.name for host in servers}
    assert as_root(servers[0], f"consul kv get {NAME}/restart", check=False).stderr.startswith("Error! No key exists")


def test_a_replaced_program_is_reported_by_the_package_and_restarted_by_apply(servers):
    host = servers[0]
    before = process(host)
    host.run(REPLACE_PROGRAM)
    output = host.run("dpkg-trigger --by-package=consul /usr/bin/consul; dpkg --triggers-only --pending").output
    assert f"consul needs a restart, because its program was replaced; run: {NAME} apply" in output
    assert process(host) == before
    host.run([NAME, "apply"], seconds=SECONDS)
    assert process(host) not in {before, "0"}
    assert json.loads(host.output(f"{NAME} plan --json"))["changes"] == []


@pytest.mark.timeout(3600)
def test_simultaneous_upgrades_keep_the_quorum(hosts, servers, rounds, installer, tmp_path, capsys):
    # The packages differ in a setting of Consul, so each upgrade restarts it.
    other = build_variant(tmp_path / "other", "deb", settings="[consul]\nlocal_script_checks = true\n")
    packages = [other, installer.package]
    for host in hosts:
        for number, package in enumerate(packages):
            host.put(f"/var/tmp/{number}.deb", package.read_bytes())

    def upgrade(host, number):
        host.run(f"dpkg --install /var/tmp/{number % 2}.deb", seconds=SECONDS)
        host.wait_until(f"systemctl is-active {RESTART_UNIT} | grep -qx inactive", SECONDS)

    with under_writes(hosts) as outcome:
        for number in range(rounds):
            at_once(servers, lambda host, number=number: upgrade(host, number))
    with capsys.disabled():
        print(f"\n{rounds} upgrades: {outcome}; longest write gap {outcome.gap:.1f} s (goal: 3 s)")
    assert_turns(outcome, rounds)


def test_a_client_is_not_killed_before_a_server_can_sign_its_certificate(hosts, servers):
    client = hosts[3]
    before = process(client)
    at_once(servers, lambda host: host.run("systemctl stop consul"))
    client.run(f"rm /run/{NAME}/consul-ours.started; systemctl --no-block start {RESTART_UNIT}")
    client.wait_until(f"grep -q 'no leader' /run/{NAME}/consul-restart", 60)
    assert process(client) == before
    at_once(servers, lambda host: host.run("systemctl start consul"))
    client.wait_until(lambda: process(client) != before and bool(leader(client)), SECONDS)
    client.wait_until(f"! test -e /run/{NAME}/consul-restart", 30)


def test_apply_refuses_to_break_the_quorum_and_restarts_where_it_is_lost(servers):
    one, two, three = servers
    before = process(one)
    three.run("systemctl stop consul")
    one.wait_until(lambda: leader(one) in {one.address(), two.address()}, 60)
    refused = one.run([NAME, "unset", "HOST_IP"], check=False, seconds=SECONDS)
    reason = f"the cluster cannot do without this server, because the server {three.address()}:8300 is down"
    assert (refused.returncode, process(one)) == (1, before)
    assert f"consul waits to be restarted: {reason}" in refused.stdout
    assert f"consul is not restarted: {reason}" in refused.stderr
    two.run("systemctl stop consul")
    one.wait_until(lambda: not leader(one), 60)
    assert "waits" not in one.run([NAME, "apply"], seconds=SECONDS).output
    assert process(one) != before
    assert not one.file(f"/run/{NAME}/consul-restart").exists
    at_once([two, three], lambda host: host.run("systemctl start consul"))
    one.wait_until(lambda: len(voters(one)) == 3, 60)


def move(host, number):
    """Give the host another address of its network, and return it."""
    old = host.address()
    new = f"{old.rpartition('.')[0]}.{number}"
    route = host.output("ip -4 route show default")
    host.run(f"ip address del {old}/24 dev eth0; ip address add {new}/24 dev eth0")
    if route:
        host.run(f"ip route replace {route}")
    return new


@pytest.mark.parametrize(("index", "number"), [(0, 201), (3, 202)], ids=["server", "client"])
def test_apply_brings_a_host_back_after_its_address_has_changed(hosts, index, number):
    host, other = hosts[index], hosts[1]
    address = move(host, number)
    assert "consul is being restarted" in host.run([NAME, "apply"], seconds=SECONDS).output
    other.wait_until(f"{DIG} {host.name}.node.consul | grep -qFx {address}", 120)
    host.wait_until(f"curl -s -m 5 -X PUT -d 1 {API}/kv/moved | grep -qx true", 60)
    assert len(voters(other)) == 3


def test_a_lone_server_works_after_its_address_has_changed(server):
    server.run("consul kv put -http-addr=127.0.0.1:8500 kept 1")
    address = move(server, 203)
    server.run([NAME, "apply"], seconds=SECONDS)
    server.wait_until(f"{DIG} consul.service.consul | grep -qFx {address}", 60)
    assert server.output(f"curl -fsS '{API}/kv/kept?raw'") == "1"


def test_servers_without_acls_take_turns_as_well(lab, settled, upstream, capsys):
    """They have Consul's default timing, block the handover's endpoint, and remove a server that starts slowly."""
    with fresh_hosts(lab, settled, upstream, "open-1", "open-2", "open-3") as servers:
        lines = [
            "ROLE=server",
            "BOOTSTRAP_EXPECT=3",
            "OPEN_GOSSIP=yes",
            f"RETRY_JOIN={','.join(host.address() for host in servers)}",
        ]
        at_once(servers, lambda host: host.run([NAME, "set", *lines], seconds=SECONDS))
        servers[0].wait_until(lambda: len(voters(servers[0])) == 3, 90)
        slow = next(host for host in servers if host.address() != leader(host))
        slow.run("mkdir -p /etc/systemd/system/consul.service.d")
        slow.put("/etc/systemd/system/consul.service.d/slow.conf", "[Service]\nExecStartPre=/bin/sleep 20\n")
        for host in servers:
            host.run([NAME, "set", "--no-apply", f"HOST_IP={host.address()}"])
        with under_writes(servers) as outcome:
            at_once(servers, lambda host: host.run(f"/usr/lib/{NAME}/apply --package", seconds=SECONDS))
            for host in servers:
                host.wait_until(f"systemctl is-active {RESTART_UNIT} | grep -qx inactive", SECONDS)
        with capsys.disabled():
            print(f"\nwithout ACLs: {outcome}")
        assert_turns(outcome)
        assert "Attempting removal of failed server" in "".join(each.output("journalctl -u consul") for each in servers)
