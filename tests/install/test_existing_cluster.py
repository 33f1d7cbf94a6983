"""Scenario: the package comes to a cluster under load, host after host, is upgraded and removed, and nothing is lost.

Two clients write a value every tenth of a second and hold a lock all the while. A watcher asks the servers for the
leader and the members. How long a cluster is without a leader is compared with a restart of its leader by hand.
"""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from threading import Event, Thread

import pytest

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import scaled
from tests.support.packages import ADDRESS, NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12"), pytest.mark.sequence]

SERVERS, CLIENTS = ("server-1", "server-2", "server-3"), ("client-1", "client-2")
LOCKING = ("server-2", "client-1")
API = "http://127.0.0.1:8500/v1"
CONFIG = """datacenter = "eu-1"
data_dir = "/opt/consul"
node_name = "{name}"
bind_addr = "{address}"
retry_join = ["{first}"]
client_addr = "127.0.0.1"
performance {{ raft_multiplier = 1 }}
# Else the others remove a server whose restart takes more than ten seconds, as on a busy machine, whoever stopped it.
autopilot {{ cleanup_dead_servers = false }}
# Else a client counts as failed if its restart takes some seconds.
gossip_lan {{ suspicion_mult = 60 }}
{role}
"""
SERVER_ROLE = "server = true\nbootstrap_expect = 3"
# Writes value after value, and keeps a record of those that the cluster acknowledged.
WRITER = f"""
n=0
while :; do
    n=$((n + 1))
    [ "$(curl -s -m 5 -X PUT -d "$n" {API}/kv/load/$(hostname)/$n)" != true ] || echo $n >>/var/tmp/acknowledged
    sleep 0.1
done
"""
LOCK = """
curl -s -m 5 -X PUT -d '{"LockDelay": "0s"}' API/session/create |
    sed 's/.*"ID":"\\([^"]*\\)".*/\\1/' >/var/tmp/session
curl -s -m 5 -X PUT "API/kv/lock/$(hostname)?acquire=$(cat /var/tmp/session)"
""".replace("API", API)
MEMBER_STATES = {1: "alive", 2: "leaving", 3: "left", 4: "failed"}


@dataclass
class Watch:
    """What was seen of the cluster: the longest time without a leader, and which states each member had."""

    longest: float = 0.0
    states: dict[str, set[str]] = field(default_factory=dict)


@dataclass
class Cluster:
    """The hosts by name."""

    hosts: dict[str, Host]

    @property
    def servers(self) -> list[Host]:
        """The hosts of the servers."""
        return [self.hosts[name] for name in SERVERS]

    def leader(self) -> str:
        """Return the leader's address by the first server that knows one; empty if there is none."""
        for host in self.servers:
            for api in (API, f"http://{ADDRESS}:8500/v1"):
                done = host.run(f"curl -s -m 1 {api}/status/leader", check=False)
                if ":8300" in done.stdout:
                    return done.stdout.strip('"\n').partition(":")[0]
        return ""

    def members(self) -> dict[str, str]:
        """Return the state of each member as the first server sees it that answers."""
        for host in self.servers:
            done = host.run(f"curl -s -m 1 {API}/agent/members", check=False)
            with contextlib.suppress(ValueError):
                return {each["Name"]: MEMBER_STATES[each["Status"]] for each in json.loads(done.stdout)}
        return {}

    @contextlib.contextmanager
    def watched(self) -> Iterator[Watch]:
        """Watch the cluster while the block runs."""
        watch, end = Watch(), Event()

        def look() -> None:
            last = time.monotonic()
            while not end.is_set():
                if self.leader():
                    last = time.monotonic()
                watch.longest = max(watch.longest, time.monotonic() - last)
                for name, state in self.members().items():
                    watch.states.setdefault(name, set()).add(state)

        thread = Thread(target=look)
        thread.start()
        try:
            yield watch
        finally:
            end.set()
            thread.join()


@pytest.fixture(scope="module")
def cluster(lab: Lab, ready: str, distribution: Distribution, installer: Installer) -> Iterator[Cluster]:
    """Give a cluster of three servers and two clients that its administrator set up."""
    with contextlib.ExitStack() as stack:
        hosts = {name: stack.enter_context(lab.host(ready, name=name)) for name in (*SERVERS, *CLIENTS)}
        first = hosts[SERVERS[0]].address()
        for name, host in hosts.items():
            installer.bring(host)
            role = SERVER_ROLE if name in SERVERS else ""
            text = CONFIG.format(name=name, address=host.address(), first=first, role=role)
            host.put("/etc/consul.d/consul.hcl", text)
            host.run("chown consul:consul /etc/consul.d/consul.hcl; systemctl enable --now consul", seconds=90)
        made = Cluster(hosts)
        wait_for(lambda: bool(made.leader()) and list(made.members().values()) == ["alive"] * 5)
        for name in CLIENTS:
            hosts[name].put("/var/tmp/writer", WRITER)
            hosts[name].run("systemd-run --unit=writer sh /var/tmp/writer")
        # Each session ends if its node leaves the cluster or fails.
        for name in LOCKING:
            assert hosts[name].output(LOCK) == "true"
        yield made


def wait_for(condition: Callable[[], bool], seconds: float = 60) -> None:
    end = time.monotonic() + scaled(seconds)
    while not condition():
        assert time.monotonic() < end, "the cluster does not become what it was"
        time.sleep(0.5)


@pytest.fixture(scope="module")
def gap(cluster: Cluster) -> float:
    """Give the seconds without a leader while an administrator restarts the leader."""
    leader = cluster.leader()
    with cluster.watched() as watch:
        host = next(host for host in cluster.servers if host.address() == leader)
        host.run("systemctl restart consul", seconds=90)
        wait_for(lambda: bool(cluster.leader()) and set(cluster.members().values()) == {"alive"})
    return watch.longest


def assert_undisturbed(cluster: Cluster, watch: Watch, gap: float) -> None:
    """Fail if the cluster was longer without a leader than a restart takes, or has lost a member."""
    # Looking takes time as well, so half as much again and some seconds are granted.
    assert watch.longest <= gap * 1.5 + scaled(5), "the cluster was too long without a leader"
    wait_for(lambda: cluster.members() == dict.fromkeys((*SERVERS, *CLIENTS), "alive"))
    for name, states in watch.states.items():
        assert not states & {"leaving", "left"}, f"{name} left the cluster"


def assert_nothing_lost(cluster: Cluster) -> None:
    """Fail unless every acknowledged value is there, and the lock is still held."""
    for name in CLIENTS:
        host = cluster.hosts[name]
        acknowledged = host.output("cat /var/tmp/acknowledged").split()
        assert len(acknowledged) > 20
        reader = cluster.servers[0]
        keys = json.loads(reader.output(f"curl -fsS -m 10 '{API}/kv/load/{name}?keys'"))
        missing = set(acknowledged) - {key.rpartition("/")[2] for key in keys}
        assert missing == set(), "an acknowledged value was lost"
    for name in LOCKING:
        held = json.loads(cluster.servers[0].output(f"curl -fsS -m 10 {API}/kv/lock/{name}"))[0]
        assert held.get("Session") == cluster.hosts[name].output("cat /var/tmp/session"), f"{name} lost its lock"


def test_the_install_restarts_one_agent_at_a_time_with_the_address(
    cluster: Cluster, gap: float, installer: Installer
) -> None:
    with cluster.watched() as watch:
        for host in cluster.hosts.values():
            assert "consul is restarted" in installer.install(host).output
        for host in cluster.hosts.values():
            host.wait_until(f"curl -fsS -m 2 http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", seconds=120)
            host.wait_until("! systemctl is-active consul-docker-host-restart.service", seconds=60)
    assert_undisturbed(cluster, watch, gap)
    assert_nothing_lost(cluster)


def test_an_upgrade_with_the_same_settings_restarts_no_agent(
    cluster: Cluster, gap: float, installer: Installer
) -> None:
    process = "systemctl show --property=MainPID --value consul.service"
    before = [host.output(process) for host in cluster.hosts.values()]
    with cluster.watched() as watch:
        for host in cluster.hosts.values():
            host.run(["apt-get", "--yes", "--reinstall", "install", installer.target], seconds=120)
    assert [host.output(process) for host in cluster.hosts.values()] == before
    assert watch.longest <= scaled(5)
    assert_nothing_lost(cluster)


def test_the_removal_restores_one_agent_at_a_time(cluster: Cluster, gap: float, installer: Installer) -> None:
    with cluster.watched() as watch:
        for host in cluster.hosts.values():
            output = installer.purge(host).output
            assert "consul was restarted without our configuration" in output or "consul is not restarted" in output
    assert_undisturbed(cluster, watch, gap)
    assert_nothing_lost(cluster)
    for host in cluster.hosts.values():
        assert NAME not in host.output("systemctl show --property=ExecStart consul.service")
