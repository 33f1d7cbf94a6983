"""`consul-docker-host consul leave` with real agents in a network namespace: the cluster keeps its quorum.

The first agent has the rendered configuration; its unit is a fake that sends SIGTERM, as systemd does. At the level
full Consul's own command runs, which is the control for the other levels.
"""

import contextlib
import json
import signal
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from consul_docker_host.core.run import Result
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.speed import scaled
from host_program.consul import admin_agent, releases
from tests.host.conftest import COMMAND, REPOSITORY, SCRIPTS, FakeHost, copy_tree
from tests.host.healthy import ADDRESS
from tests.host.judge import consul_program
from tests.support import documented

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "iproute2", "consul")]

ADDRESSES = [f"10.0.0.{number}" for number in (1, 2, 3)]
NETWORK = "ip link set lo up" + "".join(f" && ip address add {each}/32 dev lo" for each in (ADDRESS, *ADDRESSES))
FAST = {"performance": {"raft_multiplier": 1, "leave_drain_time": "100ms"}, "retry_interval": "1s"}
SYSTEMCTL = """case $1 in
    show) printf 'Id=consul.service\\nLoadState=loaded\\nActiveState=active\\nSubState=running\\n' ;;
    stop) kill {pid} 2>/dev/null; while grep -qs '^State:.[^Z]' /proc/{pid}/task/*/status; do sleep 0.1; done ;;
esac"""
LEFT = 3
TOKEN = str(uuid.uuid4())
# A server looks this often for members to forget: ReapInterval of Serf.
REAP_SECONDS = 15


class Cluster:
    """Agents named n0, n1 and so on; n0 is that of the host."""

    def __init__(self, host: FakeHost, stack: contextlib.ExitStack) -> None:
        self.host, self.stack, self.agents, self.shared = host, stack, [], FAST
        holder = self.spawn(["unshare", "--net", "sh", "-c", f"{NETWORK} && echo && exec sleep 600"], subprocess.PIPE)
        assert holder.stdout.readline() == b"\n"
        self.enter = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]

    def spawn(self, argv: list[str], output: object) -> subprocess.Popen[bytes]:
        """Start a process that ends with the test."""
        process = self.stack.enter_context(
            subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
        )
        self.stack.callback(process.kill)
        return process

    def start(self, roles: str, lines: str = "", **own: object) -> None:
        """Start an agent for each letter, s for a server and c for a client, and wait for a leader."""
        root, run = self.host.root, self.host.root / "run/consul-docker-host"
        for number, role in enumerate(roles):
            config = {**self.shared, "node_name": f"n{number}", "bind_addr": ADDRESSES[number], "server": role == "s"}
            config |= {"data_dir": f"{root}/data{number}", "retry_join": ADDRESSES[: len(roles)]}
            config |= {"bootstrap_expect": roles.count("s")} if role == "s" else {}
            if number:
                file = self.host.write(f"n{number}.json", json.dumps(config | {"client_addr": ADDRESSES[number]}))
                arguments = [f"-config-file={file}"]
            else:
                self.host.write("etc/consul.d/site.json", json.dumps(config | own))
                self.host.configure(f"OPEN_GOSSIP=yes\n{lines}")
                self.host.run([*self.enter, str(root / SCRIPTS / "render"), "consul", "--render"])
                arguments = [
                    f"-config-dir={each}" for each in (run / "base.d", root / "etc/consul.d", run / "consul.d")
                ]
            log = self.stack.enter_context((root / f"n{number}.log").open("wb"))
            self.agents.append(self.spawn([*self.enter, str(consul_program()), "agent", *arguments], log))
        self.host.replace("systemctl", SYSTEMCTL.format(pid=self.agents[0].pid))
        for number in range(len(roles)):
            wait(lambda number=number: self.ask(number, "status/leader"))
            wait(lambda number=number: len(self.ask(number, "status/peers") or ()) == roles.count("s"))

    def ask(self, number: int, path: str, *options: str) -> object:
        """Return an agent's answer; None if the request fails."""
        address = ADDRESSES[number] if number else ADDRESS
        options = (*options, f"-HX-Consul-Token: {TOKEN}") if "acl" in self.shared else options
        done = self.host.run([*self.enter, "curl", "-sf", "-m9", *options, f"{address}:8500/v1/{path}"], check=False)
        return json.loads(done.stdout or "null")

    def lead(self, *, is_leader: bool) -> None:
        """Make n0 the leader, or a follower."""
        wanted = self.ask(0 if is_leader else 1, "agent/self")["Config"]["NodeID"]

        def is_done() -> bool:
            leader = self.ask(1, "status/leader")
            if leader and (leader == f"{ADDRESSES[0]}:8300") != is_leader:
                if releases.has(VERSION, releases.TRANSFER_LEADER):
                    self.ask(1, f"operator/raft/transfer-leader?id={wanted}", "-XPOST")
                else:
                    self.pause(ADDRESSES.index(leader.partition(":")[0]))
                return False
            return bool(leader)

        wait(is_done)

    def pause(self, number: int) -> None:
        """Stop a leader for long enough that there is an election, and too briefly for gossip to give it up."""
        self.agents[number].send_signal(signal.SIGSTOP)
        time.sleep(2.5)
        self.agents[number].send_signal(signal.SIGCONT)
        time.sleep(1)
        wait(lambda: self.ask(1, "kv/elected", "-XPUT"))

    def command(self, *arguments: str) -> Result:
        """Run the package's command."""
        return self.host.run([*self.enter, str(self.host.root / COMMAND), *arguments], check=False, seconds=120)

    def assert_left(self, result: Result, servers: list[str]) -> None:
        """Assert that n0 has ended and left, and that these servers accept a write."""
        assert (result.returncode, self.agents[0].poll() is None) == (0, False), result.output
        assert sorted(self.ask(1, "status/peers")) == [f"{each}:8300" for each in servers]
        assert self.ask(1, "kv/after", "-XPUT") is True
        wait(lambda: {each["Name"]: each["Status"] for each in self.ask(1, "agent/members")}["n0"] == LEFT)

    def assert_refused(self, result: Result, reason: str) -> None:
        """Assert that the command failed for the reason, and that n0 still accepts a write."""
        assert (result.returncode, reason in result.stderr) == (1, True), result.output
        assert self.agents[0].poll() is None
        assert self.ask(0, "kv/after", "-XPUT") is True


def wait(condition: Callable[[], object]) -> None:
    end = time.monotonic() + scaled(60)
    while not condition():
        assert time.monotonic() < end, "timed out"
        time.sleep(0.2)


@pytest.fixture
def cluster(rendered: Path) -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        # The path of a Unix socket has at most 107 characters.
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        copy_tree(rendered, folder / "root")
        (folder / "fakes").mkdir()
        (folder / "fakes/consul").symlink_to(consul_program())
        (folder / "root/proc").mkdir()
        (folder / "root/proc/net").symlink_to("/proc/net")
        host = FakeHost(root=folder / "root", fakes=folder / "fakes")
        layers = "-config-dir=/run/consul-docker-host/base.d -config-dir=/etc/consul.d"
        layers += " -config-dir=/run/consul-docker-host/consul.d"
        host.write("usr/lib/systemd/system/consul.service", f"[Service]\nExecStart=/usr/bin/consul agent {layers}\n")
        yield Cluster(host, stack)


@pytest.mark.parametrize(
    ("roles", "is_leader", "level"),
    [("ss", True, "open"), ("ss", False, "open"), ("sss", True, "open"), ("ss", True, "full")],
)
def test_a_server_leaves_and_the_others_go_on(cluster: Cluster, roles: str, is_leader: bool, level: str) -> None:
    cluster.start(roles, f"CONSUL_ACCESS={level}\n")
    cluster.lead(is_leader=is_leader)
    cluster.assert_left(cluster.command("consul", "leave"), ADDRESSES[1 : len(roles)])
    has_second_agent = (cluster.host.root / "run/consul-docker-host/root-agent-1.lock").exists()
    assert has_second_agent == (level != "full")


@pytest.mark.parametrize("level", ["open", "full"])
def test_a_server_stays_if_the_rest_would_have_no_quorum(cluster: Cluster, level: str) -> None:
    cluster.start("sss", f"CONSUL_ACCESS={level}\n", autopilot={"min_quorum": 3})
    cluster.lead(is_leader=True)
    cluster.agents[2].kill()
    cluster.agents[2].wait()
    cluster.assert_refused(cluster.command("consul", "leave"), f"{ADDRESSES[2]}:8300 is down")


def test_the_advice_removes_a_dead_server_that_is_no_member_after_a_power_cut(cluster: Cluster) -> None:
    cluster.shared = {**FAST, "autopilot": {"min_quorum": 3}}
    cluster.start("sss")
    wait(lambda: [each["Voter"] for each in cluster.ask(0, "operator/raft/configuration")["Servers"]] == [True] * 3)
    for agent in cluster.agents:
        agent.kill()
        agent.wait()
    cluster.agents = [cluster.spawn(agent.args, subprocess.DEVNULL) for agent in cluster.agents[:2]]
    cluster.host.replace("systemctl", SYSTEMCTL.format(pid=cluster.agents[0].pid))
    wait(lambda: cluster.ask(0, "kv/before", "-XPUT"))
    wait(lambda: sorted(each["Name"] for each in cluster.ask(0, "agent/members")) == ["n0", "n1"])
    refused = cluster.command("consul", "leave")
    cluster.assert_refused(refused, f"{ADDRESSES[2]}:8300 is down")
    advice = refused.stderr.rpartition("remove it: ")[2].split()
    assert advice == documented.block_with(REPOSITORY / "docs/operate/runbook.md", "remove-peer").split()
    removed = cluster.command(*advice[1:])
    assert removed.returncode == 0, removed.output
    cluster.assert_left(cluster.command("consul", "leave"), ADDRESSES[1:2])


def test_a_server_is_told_to_wait_for_a_new_one_that_does_not_vote_yet(cluster: Cluster) -> None:
    cluster.start("s", autopilot={"server_stabilization_time": "10m"})
    options = [f"-{name}={ADDRESSES[1]}" for name in ("bind", "client")]
    options += ["-server", "-node=n1", f"-data-dir={cluster.host.root}/data1", f"-retry-join={ADDRESSES[0]}"]
    cluster.spawn([*cluster.enter, str(consul_program()), "agent", *options], subprocess.DEVNULL)
    wait(lambda: len(cluster.ask(0, "status/peers")) == 2)
    cluster.assert_refused(cluster.command("consul", "leave"), f"{ADDRESSES[1]}:8300 does not vote yet; wait")


@pytest.mark.needs_consul(releases.TRANSFER_LEADER)
def test_root_makes_the_leader_hand_over(cluster: Cluster) -> None:
    cluster.start("ss")
    cluster.lead(is_leader=True)
    result = cluster.command("consul", "operator", "raft", "transfer-leader")
    assert result.returncode == 0, result.output
    wait(lambda: cluster.ask(1, "status/leader") == f"{ADDRESSES[1]}:8300")


def test_the_only_server_stays_for_its_clients(cluster: Cluster) -> None:
    cluster.start("sc")
    cluster.assert_refused(cluster.command("consul", "leave"), "only voting server")


def test_a_server_that_is_alone_stops_and_a_stopped_one_cannot_leave(cluster: Cluster) -> None:
    cluster.start("s")
    assert cluster.command("consul", "leave", "now").returncode == 3
    assert cluster.agents[0].poll() is None
    result = cluster.command("consul", "leave")
    assert (result.returncode, cluster.agents[0].poll() is None) == (0, False), result.output
    result = cluster.command("consul", "leave")
    assert (result.returncode, "does not answer" in result.stderr) == (1, True)


@pytest.mark.parametrize("leave_on_terminate", [True, False])
def test_a_client_leaves(cluster: Cluster, leave_on_terminate: bool) -> None:
    cluster.start("cs", leave_on_terminate=leave_on_terminate)
    cluster.assert_left(cluster.command("consul", "leave"), ADDRESSES[1:2])


def test_under_acls_a_server_leaves_only_with_a_token(cluster: Cluster) -> None:
    tokens = {"initial_management": TOKEN, "agent": TOKEN}
    cluster.shared = {**FAST, "acl": {"enabled": True, "default_policy": "deny", "tokens": tokens}}
    cluster.start("ss")
    wait(lambda: cluster.ask(0, "agent/self"))
    cluster.assert_refused(cluster.command("consul", "leave"), "set CONSUL_HTTP_TOKEN")
    file = cluster.host.write("token", TOKEN)
    cluster.assert_left(cluster.command("consul", "leave", f"-token-file={file}"), ADDRESSES[1:2])


def test_leave_on_terminate_replaces_a_stop_command(cluster: Cluster) -> None:
    """It is the remedy of `check` for ExecStop=consul leave."""
    cluster.start("ss", leave_on_terminate=True)
    cluster.assert_left(cluster.host.run("systemctl stop consul"), ADDRESSES[1:2])
    # While it leaves, Consul takes the SIGPIPE of a closed connection for a second request to stop.
    assert cluster.agents[0].returncode == 0 or "write: broken pipe" in cluster.host.read("n0.log")


def test_check_names_acls_that_the_servers_do_not_enforce(cluster: Cluster) -> None:
    """Such a client has the short list of endpoints, and allows everything."""
    cluster.start("cs", "ACL=deny\n")
    wait(lambda: cluster.ask(0, "agent/self"))
    report = json.loads(cluster.command("check", "--json").stdout)
    assert [item["state"] for item in report["links"] if "the servers have none" in item["text"]] == ["warn"]


@pytest.mark.timeout(300)
def test_temporary_agents_leave_no_node_behind(cluster: Cluster) -> None:
    """The worst moment to leave is just before the server forgets members; the first agent shows when that is."""

    def members() -> list[str]:
        return [each["Name"] for each in cluster.ask(0, "agent/members")]

    def join_and_leave(number: int) -> None:
        time.sleep(number * 0.25)
        name = f"t{number}"
        config = admin_agent.isolated(str(cluster.host.root / name), 9000 + number) | admin_agent.TEMPORARY
        config |= {"node_name": name, "bind_addr": ADDRESSES[1], "retry_join": [f"{ADDRESSES[0]}:8301"]}
        file = cluster.host.write(f"{name}/agent.json", json.dumps(config))
        argv = [*cluster.enter, str(consul_program()), "agent", f"-config-file={file}"]
        agent = cluster.spawn(argv, subprocess.DEVNULL)
        wait(lambda: name in members())
        agent.terminate()
        agent.wait(scaled(20))

    cluster.start("s")
    join_and_leave(0)
    wait(lambda: members() == ["n0"])
    time.sleep(REAP_SECONDS - 5)
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(join_and_leave, range(1, 17)))
    wait(lambda: members() == ["n0"])
    wait(lambda: [each["Node"] for each in cluster.ask(0, "catalog/nodes")] == ["n0"])
