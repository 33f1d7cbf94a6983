"""The CPU time and memory that the package takes on a host, against the last release and a host without it.

`inv bench.footprint` runs this file. The hosts boot from one image with Docker, Consul and dnsmasq, and are measured at
the same time. CPU time is that of a host's whole cgroup, so it includes systemd's share.
"""

import contextlib
import json
import statistics
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import pytest

from consul_docker_host.core.report import say
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.engine import make_labels
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import UNCONFINED
from consul_docker_host.testbed.lab import is_booted
from tests.install.deb_kit import Deb
from tests.install.fallback_kit import GUARD_TABLE
from tests.install.release_kit import REGISTRAR, wait_for_upgrade
from tests.support.containers.settled import READY, WITHOUT_LISTS, committed_image
from tests.support.figures import tell
from tests.support.packages import NAME, READY_SECONDS, Installer
from tests.support.releases import LAST_VERSION, released_package

pytestmark = [pytest.mark.family("deb"), pytest.mark.timeout(3600)]
PACKAGES = ("bind9-dnsutils", "curl", "docker.io")
# Three rounds take a minute, so that periodic work falls equally into the idle and the busy period.
ROUND_SECONDS, CONTAINERS_A_ROUND, APPLIES_A_ROUND = 20, 6, 3
BOOT_SECONDS = 12
# What Docker does to the network for each container. The pauses keep the watch from merging events.
CONTAINERS = """
nft monitor >/run/rules & monitor=$!
for number in $(seq {count}); do
    ip netns add app
    ip link add veth$number type veth peer name peer$number
    ip link set veth$number master docker0 up
    ip link set peer$number netns app name eth0
    ip -n app address add 172.17.0.2/16 dev eth0
    ip -n app link set eth0 up
    sleep 1.5
    ip link del veth$number
    ip netns del app
    sleep 1.5
done
kill $monitor
cat /run/rules
"""
# Prints the PSS of each process of our units, in KiB.
RESIDENT = f"""
for file in $(grep -ls '/{NAME}-[a-z-]*[.]service' /proc/[0-9]*/cgroup); do
    sed -n 's/^Pss: *\\([0-9]*\\).*/\\1/p' "${{file%cgroup}}smaps_rollup"
done
"""


class Cost(NamedTuple):
    """CPU seconds, new process IDs (programs, subshells and threads), and elapsed seconds."""

    cpu: float
    processes: float
    seconds: float


def cpu_seconds(host: Host) -> float:
    """Return the CPU time of a host since its boot."""
    return int(host.container.stats(stream=False, one_shot=True)["cpu_stats"]["cpu_usage"]["total_usage"]) / 1e9


def cost_of(host: Host, work: Callable[[], object]) -> Cost:
    """Return what a host uses while ``work`` runs."""
    process, cpu, begin = int(host.output("echo $$")), cpu_seconds(host), time.monotonic()
    work()
    cpu, seconds = cpu_seconds(host) - cpu, time.monotonic() - begin
    return Cost(cpu, int(host.output("echo $$")) - process, seconds)


def beyond_idle(busy: Cost, idle: Cost, count: int) -> Cost:
    """Return the cost of one of ``count`` actions, without what an idle host uses in the same time."""
    share = busy.seconds / idle.seconds
    return Cost(*(max(0.0, total - share * rest) / count for total, rest in zip(busy, idle, strict=True)))


def at_once[T](work: Callable[[Host], T], hosts: Iterable[Host]) -> list[T]:
    """Run ``work`` for all hosts at the same time. An interruption does not wait: it removes the hosts."""
    pool = ThreadPoolExecutor()
    try:
        return list(pool.map(work, hosts))
    finally:
        pool.shutdown(wait=False)


def compare(what: str, former: float, today: float) -> None:
    """Print today's figure as a part of the release's. The docs have only today's."""
    ratio = f" = {today / former:.2f}" if former else ""
    say(f"{what}: {today:.3g} / {former:.3g} with {LAST_VERSION}{ratio}")


def wait_until_idle(host: Host) -> None:
    """Wait until Consul answers and the registrar's program runs."""
    wait_for_upgrade(host)
    process = f"$(systemctl show --value --property=MainPID {REGISTRAR})"
    host.wait_until(f"grep -q python /proc/{process}/comm", READY_SECONDS, what="the registrar runs")


@pytest.fixture(scope="module")
def start(bases, lab, distribution, upstream, installer) -> Iterator[Callable[[str], Host]]:
    """Give a function that boots a host without the package."""

    def prepare(host: Host) -> None:
        Deb(host).apt("install", *PACKAGES)
        installer.install_dependencies(host)
        host.run(WITHOUT_LISTS)

    say("\npreparing the image")
    base, key = consul_image(lab.client, bases.docker_host(), distribution), [*PACKAGES, *installer.requirements()]
    image = committed_image(lab, base, f"{distribution.name}-docker-{READY}", key=key, change=prepare)
    with contextlib.ExitStack() as stack:
        yield lambda name: stack.enter_context(lab.host(image, name=name, resolv_conf=upstream.resolv_conf))


@pytest.fixture(scope="module")
def pair(start, installer) -> tuple[Host, Host]:
    """Give a server with the release, and one with today's package."""
    say("installing both packages")
    former, today = start("former"), start("today")
    release = Installer(package=released_package(LAST_VERSION, installer.family), family=installer.family)

    def install(host: Host) -> None:
        (release if host is former else installer).install(host)
        installer.become_server(host)
        wait_until_idle(host)

    at_once(install, (former, today))
    # Both finish the work that follows an installation.
    time.sleep(10)
    return former, today


@pytest.fixture(scope="module")
def idle(pair, rounds) -> dict[str, Cost]:
    """Give what each host uses while nothing happens, by its name."""
    seconds = rounds * ROUND_SECONDS
    say(f"measuring the idle hosts for {seconds} s")
    return dict(at_once(lambda host: (host.name, cost_of(host, lambda: time.sleep(seconds))), pair))


@contextlib.contextmanager
def network_of(host: Host) -> Iterator[Host]:
    """Give a container in the host's network namespace, whose own work does not count as the host's."""
    container = host.container.client.containers.run(
        host.container.attrs["Image"],
        ["sleep", "infinity"],
        detach=True,
        network_mode=f"container:{host.container.id}",
        labels=make_labels(),
        cap_add=["SYS_ADMIN", "NET_ADMIN"],
        security_opt=list(UNCONFINED),
    )
    try:
        yield Host(container=container, name=f"{host.name}-network")
    finally:
        container.remove(force=True, v=True)


def test_a_container_starts_on_a_known_bridge(pair, idle, rounds):
    count = rounds * CONTAINERS_A_ROUND
    say(f"attaching and removing {count} containers")
    # A bridge without ports has no carrier, and would change its state with each container.
    resident = "ip link add veth0 type veth peer name peer0 && ip link set veth0 master docker0 up"
    rewrites = {}

    def measure(host: Host) -> Cost:
        def work() -> None:
            begin = time.monotonic()
            rules = drivers[host.name].output(f"set -e{CONTAINERS.format(count=count)}", seconds=count * 10)
            rewrites[host.name] = sum(GUARD_TABLE in part for part in rules.split("# new generation")) / count
            time.sleep(max(0.0, begin + idle[host.name].seconds - time.monotonic()))

        host.run(f"{resident} && ip link set peer0 up && sleep 3")
        return beyond_idle(cost_of(host, work), idle[host.name], count)

    with contextlib.ExitStack() as stack:
        drivers = {host.name: stack.enter_context(network_of(host)) for host in pair}
        former, today = at_once(measure, pair)
    compare("a container starts and stops on a known bridge, CPU seconds", former.cpu, today.cpu)
    compare("the same, processes started", former.processes, today.processes)
    say(
        f"the same, changes of the guard's table: {rewrites['today']:.2f}; {rewrites['former']:.2f} with {LAST_VERSION}"
    )
    tell("CPU time when a container starts and stops", f"{today.cpu * 1000:.0f} ms")


def test_apply_without_a_change(pair, idle, rounds):
    say(f"running apply {rounds * APPLIES_A_ROUND} times on each host")
    # The pause lets the units finish that apply has started.
    line = f"for _ in $(seq {APPLIES_A_ROUND}); do {NAME} apply || exit; done; sleep 1"

    def measure(host: Host) -> float:
        return beyond_idle(cost_of(host, lambda: host.run(line)), idle[host.name], APPLIES_A_ROUND).cpu

    former, today = zip(*([measure(host) for host in pair] for _ in range(rounds)), strict=True)
    compare("apply without a change, CPU seconds", statistics.median(former), statistics.median(today))
    tell("CPU time of `apply` without a change", f"{statistics.median(today):.2f} s")


def test_a_boot(start, pair, rounds):
    bare = start("bare")
    # What an administrator would write. HashiCorp's unit is ready when the agent has joined: itself is enough.
    agent = {"server": True, "bootstrap_expect": 1, "bind_addr": bare.address(), "retry_join": [bare.address()]}
    bare.put("/etc/consul.d/agent.json", json.dumps(agent))
    bare.run("systemctl enable --now consul.service")
    hosts, taken = (*pair, bare), []
    for number in range(rounds):
        say(f"booting three hosts, {number + 1} of {rounds}")
        at_once(lambda host: host.container.stop(timeout=30), hosts)
        # In this order each gets its address again.
        for host in hosts:
            host.container.start()
        time.sleep(BOOT_SECONDS)
        taken.append([cpu_seconds(host) for host in hosts])
        assert all(is_booted(host) for host in hosts)
    bare.container.kill()
    former, today, without = (statistics.median(each) for each in zip(*taken, strict=True))
    what = f"the first {BOOT_SECONDS} s of a boot, CPU seconds"
    compare(what, former, today)
    tell(
        f"CPU time in the first {BOOT_SECONDS} s of a boot, with / without the package",
        f"{today:.1f} / {without:.1f} s",
    )


def test_resident_processes(pair):
    say("measuring the resident processes")
    found = {}
    for host, other in (pair, pair[::-1]):
        # Hosts of one image share the pages of their programs, which would halve the PSS.
        other.run(f"systemctl stop {NAME}.target")
        host.run(f"systemctl start {NAME}.target")
        wait_until_idle(host)
        time.sleep(3)
        # A short-lived process may end between the two steps.
        found[host.name] = [int(size) / 1024 for size in host.run(RESIDENT, check=False).stdout.split()]
    former, today = found["former"], found["today"]
    assert former
    assert today
    say(f"{LAST_VERSION} has {len(former)} resident processes with {sum(former):.1f} MiB")
    tell("resident processes, without Consul and dnsmasq", str(len(today)), "<= 4")
    tell("their memory (PSS)", f"{sum(today):.1f} MiB", "<= 25 MiB")
