"""The watch, in a network namespace: it repairs what is removed, and sleeps through what changes nothing."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import HOST_PATH, SCRIPTS, FakeHost, needs_root
from tests.host.firewall.common import BRIDGE, GUARD, LISTENER
from tests.host.wires import Network, ip

pytestmark = needs_root


def wait_until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + scaled(10)
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.05)


def calls(host: FakeHost, program: str) -> list[str]:
    record = host.fakes / f"{program}.calls"
    return record.read_text().splitlines() if record.exists() else []


def reports(host: FakeHost) -> int:
    """Return how often the kernel has reported our address."""
    return host.read("addresses").count("dummy0    inet 169.254.1.1/32 scope global")


@contextlib.contextmanager
def watching(host: FakeHost, network: Network, *, has_python: bool = True) -> Iterator[Path]:
    """Run the watch with an `ip` and an `nft` that record their calls; give its log."""
    for program in ("ip", "nft"):
        if not (host.fakes / program).exists():
            host.replace(program, f'exec {shutil.which(program, path=HOST_PATH)} "$@"')
    log = host.root / "log"
    environment = {"PATH": f"{host.fakes}:{HOST_PATH}", "CONSUL_DOCKER_HOST_ROOT": str(host.root)}
    argv = ["nsenter", f"--net=/run/netns/{network.host}", str(host.root / SCRIPTS / "watch")]
    with (
        log.open("w") as file,
        (host.root / "addresses").open("w") as addresses,
        subprocess.Popen([*argv[:2], "ip", "monitor", "address"], stdout=addresses) as monitor,
        subprocess.Popen(argv, env=environment, stdout=file, stderr=file, start_new_session=True) as process,
    ):
        try:
            wait_until(lambda: not has_python or reports(host))
            yield log
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            monitor.kill()


def do(network: Network, *commands: str) -> None:
    for words in commands:
        ip(*words.split(), netns=network.host)


def flush(network: Network) -> None:
    ip("netns", "exec", network.host, "nft", "flush", "ruleset")


@pytest.mark.parametrize("bridge", ["docker0", BRIDGE, "apps", "allowed"])
@pytest.mark.slow
def test_the_first_and_the_last_container_of_a_bridge_cost_no_reconciliation(
    host: FakeHost, network: Network, bridge: str
) -> None:
    """The address is reported when an interface goes, because dnsmasq may have stopped listing the addresses."""
    host.write("etc/docker/daemon.json", '{"bridge": "apps"}')
    host.configure("BRIDGES='allow*'\n")
    do(network, f"link add {bridge} up type bridge", f"address add 172.30.0.1/24 dev {bridge}")
    host.call(GUARD, "up", netns=network.host)
    with watching(host, network) as log:
        before = calls(host, "ip"), calls(host, "nft")
        # As Docker does it; a routing daemon is at work meanwhile.
        do(network, "link add veth1 type veth peer name inner", f"link set veth1 master {bridge} up")
        do(network, "route add 10.7.0.0/16 via 10.99.0.2", "route delete 10.7.0.0/16")
        time.sleep(0.5)
        do(network, f"link set inner netns {network.container}")
        ip("link", "set", "inner", "up", netns=network.container)
        wait_until(lambda: reports(host) == 2)
        do(network, "link delete veth1")
        wait_until(lambda: reports(host) == 3)
        time.sleep(0.5)
        assert (calls(host, "ip"), calls(host, "nft")) == before
        assert log.read_text() == ""
    host.call(GUARD, "check", netns=network.host)


@pytest.mark.parametrize(
    "uplinks",
    [("route add default via 172.30.0.2",), ("tuntap add tap0 mode tap", f"link set tap0 master {BRIDGE}")],
    ids=["route", "port"],
)
def test_a_new_network_is_admitted_until_it_leads_out(
    host: FakeHost, network: Network, uplinks: tuple[str, ...]
) -> None:
    host.call(GUARD, "up", netns=network.host)
    with watching(host, network) as log:
        network.connect(network.container, "veth1", master=BRIDGE, subnet="172.30.0")
        wait_until(lambda: f"guard of 169.254.1.1 was updated: added {BRIDGE}\n" in log.read_text())
        assert network.reaches(network.container)
        do(network, *uplinks[:-1])
        time.sleep(1)
        do(network, uplinks[-1])
        wait_until(lambda: f'iifname "{BRIDGE}" drop' in host.read("run/consul-docker-host/guard.nft"))
        assert "restored" not in log.read_text()


def test_a_container_that_publishes_a_port_of_the_cluster_is_noticed_at_its_start(
    host: FakeHost, network: Network
) -> None:
    do(network, "link add docker0 up type bridge")
    host.call(GUARD, "up", netns=network.host)
    with watching(host, network):
        host.write("proc/net/tcp", LISTENER)
        do(network, f"link add veth1 up master docker0 type veth peer name inner netns {network.container}")
        wait_until(lambda: "chain cluster" not in host.read("run/consul-docker-host/guard.nft"))


@pytest.mark.parametrize("python", ["", "exit 1", "exec sleep 60"], ids=["works", "fails", "hangs"])
def test_rules_and_address_are_restored_whatever_python_does(host: FakeHost, network: Network, python: str) -> None:
    host.call(GUARD, "up", netns=network.host)
    if python:
        host.replace("python3", python)
    with watching(host, network, has_python=not python) as log:
        flush(network)
        do(network, "link delete dummy0")
        wait_until(lambda: log.read_text().count("\n") == 2)
        lines = ["dummy0 with 169.254.1.1 was restored", "guard of 169.254.1.1 was restored"]
        assert sorted(log.read_text().splitlines()) == lines
        wait_until((host.root / "run/consul-docker-host/dnsmasq.limits").exists)
    assert network.reaches(network.host)
    (host.fakes / "python3").unlink(missing_ok=True)
    host.call(GUARD, "check", netns=network.host)


def test_without_the_guard_the_address_is_restored_and_no_rule_is_loaded(host: FakeHost, network: Network) -> None:
    defaults = f"{SCRIPTS}/defaults.json"
    host.write(defaults, host.read(defaults).replace('"guard": true', '"guard": false'))
    with watching(host, network) as log:
        do(network, "address flush dev dummy0")
        wait_until(lambda: log.read_text() == "dummy0 with 169.254.1.1 was restored\n")
    assert calls(host, "nft") == []


def test_what_cannot_be_repaired_is_reported_once(host: FakeHost, network: Network) -> None:
    host.replace("nft", "echo 'nft: not permitted' >&2; exit 1")
    with watching(host, network) as log:
        time.sleep(1)
        assert log.read_text() == "consul-docker-host: cannot load the guard's rules: nft: not permitted\n"


def test_after_an_upgrade_the_new_modules_decide(host: FakeHost, network: Network) -> None:
    host.call(GUARD, "up", netns=network.host)
    with watching(host, network) as log:
        module = f"{SCRIPTS}/host_program/firewall/rules.py"
        host.write(module, host.read(module).replace("count over 16", "count over 15"))
        shutil.copy(host.root / SCRIPTS / "defaults.json", host.root / "new")
        (host.root / "new").rename(host.root / SCRIPTS / "defaults.json")
        host.call(GUARD, "up", netns=network.host)
        wait_until(lambda: reports(host) == 2)
        assert log.read_text() == ""
    assert "count over 15" in host.read("run/consul-docker-host/guard.nft")


def test_a_new_member_is_admitted_without_any_other_event(host: FakeHost, network: Network) -> None:
    def list_members(*addresses: str) -> None:
        host.write("www/v1/agent/members", json.dumps([{"Addr": each, "Status": 1} for each in addresses]))

    host.write("var/lib/consul-docker-host/shop.ports", '[["db", "tcp", "5432", "80"]]')
    list_members("203.0.113.1")
    agent = ["python3", "-m", "http.server", "--directory", str(host.root / "www"), "8500"]
    with subprocess.Popen(["nsenter", f"--net=/run/netns/{network.host}", *agent], stderr=subprocess.DEVNULL) as server:
        try:
            with watching(host, network):
                wait_until(lambda: "saddr 203.0.113.1 " in host.read("run/consul-docker-host/guard.nft"))
                list_members("203.0.113.1", "203.0.113.2")
                wait_until(lambda: "saddr 203.0.113.2 " in host.read("run/consul-docker-host/guard.nft"))
        finally:
            server.kill()
