"""Containers' queries for Consul's names, by dnsperf: how many are answered, how soon, and how fresh the answers are.

`inv bench.dns` runs this file. The package's guard, dnsmasq and client agent are compared with three servers that
forward to a stock client agent without caching its answers. All have the same Consul server, and are asked in turn.
"""

import contextlib
import random
import re
import subprocess
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

from consul_docker_host.core.report import stage
from host_program.dns import stray_queries
from tests.host.conftest import FakeHost
from tests.host.dns_cluster import (
    BARE_DNSMASQ,
    CONTROL,
    NEXT_SITE,
    OURS,
    REMOTE,
    RUN,
    STOCK,
    Cluster,
    running_cluster,
    wait_until,
)
from tests.host.firewall.common import GUARD
from tests.support.figures import OWN, compare, in_turn, percentile, tabulate, tell
from tests.support.programs.conda import COREDNS
from tests.support.programs.unpacked import unpacked_command

pytestmark = pytest.mark.timeout(3600)
ARTICLE = "the article's dnsmasq"
SERVERS = {OWN: OURS, ARTICLE: STOCK, "CoreDNS": REMOTE, "unbound": NEXT_SITE}
SIZES, INSTANCES = (50, 5000), 3
# The guard takes 2,500 queries a second from each container.
CONTAINERS, UNDER_WAY = 10, 5
SECONDS, STEADY_RATE, STOPS = 3, 1000, 20
# What Docker has on each of its hosts: the kernel follows all connections for it.
DOCKERS_RULES = """
table ip docker {
    chain prerouting {
        type nat hook prerouting priority dstnat; policy accept;
        fib daddr type local counter
    }
    chain postrouting {
        type nat hook postrouting priority srcnat; policy accept;
        ip saddr 172.30.0.0/24 oifname != "docker0" masquerade
    }
}
"""
COREFILE = f"consul {{\nbind {REMOTE}\nforward . {STOCK}:{CONTROL[1]}\n}}\n"
UNBOUND = f"""
server:
    interface: {NEXT_SITE}
    access-control: 0.0.0.0/0 allow
    num-threads: 2
    module-config: iterator
    cache-max-ttl: 0
    cache-max-negative-ttl: 0
    username: ""
    chroot: ""
    directory: ""
    pidfile: ""
forward-zone:
    name: consul
    forward-addr: {STOCK}@{CONTROL[1]}
    forward-no-cache: yes
"""
WIRE = """
ip link add veth{number} master docker0 up type veth peer name eth0 netns {process}
nsenter --target {process} --net sh -ec '
    ip address add 172.30.0.1{number}/24 dev eth0; ip link set eth0 up; ip route add default via 172.30.0.1'
"""


def prepare_guard(host: FakeHost) -> None:
    """Give the host what the guard finds on a real one."""
    host.write("etc/passwd", "root:x:0:0::/:/bin/sh\nconsul:x:990:990::/:/bin/false\n")
    # As on nearly every host, nobody may choose the route of a packet.
    host.write("proc/sys/net/ipv4/conf/all/accept_source_route", "0\n")


@dataclass(frozen=True)
class Bench:
    """The cluster with its containers, the host whose guard is loaded, and the words that run dnsperf."""

    cluster: Cluster
    host: FakeHost
    dnsperf: tuple[str, ...]
    folder: Path

    @contextlib.contextmanager
    def guarded(self, server):
        """Load the guard and dnsmasq's rules while the package is measured; the peers have none."""
        nft = [*self.cluster.enter, "nft"]
        if server == OWN:
            self.host.run([*self.cluster.enter, str(self.host.root / GUARD), "up"])
            self.host.run([*nft, "-f", str(self.cluster.host.root / RUN / "names.nft")])
        yield
        if server == OWN:
            self.host.run([*self.cluster.enter, str(self.host.root / GUARD), "down"])
            self.host.run([*nft, "delete", "table", "inet", stray_queries.TABLE])

    def ask(self, server, size, containers, *options):
        """Run dnsperf in so many containers at once, each with the names in its own order; return their outputs."""
        running = []
        with self.guarded(server):
            for number in range(containers):
                names = self.folder / f"names-{number}"
                # In the same order, containers would fall into step, and dnsmasq forwards equal queries only once.
                order = random.Random(number).sample(range(size), size)  # noqa: S311 - no secret
                names.write_text("".join(f"web-{each}.service.consul A\n" for each in order))
                enter = ("nsenter", "--net", f"--target={self.cluster.processes[f'container-{number}'].pid}")
                argv = [*enter, *self.dnsperf, "-s", SERVERS[server], "-d", str(names), *options]
                with (self.folder / f"dnsperf-{number}").open("w") as output:
                    running.append(subprocess.Popen(argv, stdout=output))
            assert not any([process.wait() for process in running])  # noqa: C419 - all have to end
        outputs = [(self.folder / f"dnsperf-{number}").read_text() for number in range(containers)]
        for output in outputs:
            assert re.search(r"Response codes: +NOERROR \d+ \(100.00%\)", output), output[-1000:]
            assert re.search(r"Queries lost: +0 ", output), output[-1000:]
        return outputs

    def throughput(self, server, size):
        """Return how many queries a second all containers together get answered."""
        outputs = self.ask(server, size, CONTAINERS, "-q", str(UNDER_WAY), "-l", str(SECONDS))
        return sum(float(re.search(r"Queries per second: +(\S+)", output)[1]) for output in outputs)

    def p99(self, server):
        """Return the milliseconds of one container's slow queries, at a rate that every server manages."""
        (output,) = self.ask(server, SIZES[-1], 1, "-v", "-Q", str(STEADY_RATE), "-l", str(SECONDS))
        return percentile(
            [float(each) * 1000 for each in re.findall(r"^> NOERROR .* (\S+)$", output, re.MULTILINE)], 99
        )

    def staleness(self, server):
        """Return the most milliseconds from a service's removal to the first answer without it."""
        cluster, taken = self.cluster, []
        resolves = partial(cluster.addresses, (SERVERS[server], 53), "stopping.service.consul")
        for _ in range(STOPS):
            cluster.register("stopping", "10.1.0.1")
            wait_until(resolves, "the service")
            cluster.api("catalog/deregister", {"Node": "external", "ServiceID": "stopping-0"})
            begin = time.perf_counter()
            while resolves():
                assert time.perf_counter() - begin < 10, "the service stays"
            taken.append((time.perf_counter() - begin) * 1000)
        return max(taken)


def start_peers(cluster, folder):
    options = (f"--server=/consul/{STOCK}#{CONTROL[1]}", f"--listen-address={STOCK}", "--bind-interfaces")
    cluster.start("article", *BARE_DNSMASQ, "--no-resolv", *options)
    (folder / "Corefile").write_text(COREFILE)
    cluster.start("coredns", str(COREDNS.path()), "-conf", str(folder / "Corefile"))
    (folder / "unbound.conf").write_text(UNBOUND)
    unbound = unpacked_command(folder / "unbound", "unbound", "usr/sbin/unbound")
    cluster.start("unbound", *unbound, "-dd", "-c", str(folder / "unbound.conf"))
    cluster.wait_for_names(*((address, 53) for address in SERVERS.values()))


def start_containers(cluster):
    lines = ["ip link add docker0 up type bridge; ip address add 172.30.0.1/24 dev docker0"]
    for number in range(CONTAINERS):
        cluster.start(f"container-{number}", "unshare", "--net", "sleep", "3600")
        process = cluster.processes[f"container-{number}"].pid
        wait_until(lambda name=Path(f"/proc/{process}/comm"): name.read_text() == "sleep\n", "a container")
        lines.append(WIRE.format(number=number, process=process))
    subprocess.run([*cluster.enter, "sh", "-ec", "\n".join(lines)], check=True)
    subprocess.run([*cluster.enter, "nft", "-f", "-"], input=DOCKERS_RULES, text=True, check=True)


def register_services(cluster):
    """Put each instance on another node, 20 services in a transaction."""
    for each in range(INSTANCES):
        cluster.api("catalog/register", {"Node": f"node-{each}", "Address": f"10.1.0.{each + 1}"})
    for first in range(0, SIZES[-1], 20):
        services = [{"ID": f"web-{n}", "Service": f"web-{n}", "Port": 80} for n in range(first, first + 20)]
        changes = [{"Node": f"node-{each}", "Service": service} for service in services for each in range(INSTANCES)]
        cluster.api("txn", [{"Service": {"Verb": "set", **change}} for change in changes])


@pytest.fixture
def bench(host, tmp_path):
    folder = tmp_path / "cluster"
    folder.mkdir()
    with contextlib.ExitStack() as stack:
        with stage("starting Consul, the DNS servers and the containers"):
            cluster = stack.enter_context(running_cluster(folder, recursors=[]))
            start_peers(cluster, folder)
            start_containers(cluster)
            register_services(cluster)
            prepare_guard(host)
        yield Bench(cluster, host, unpacked_command(folder / "dnsperf", "dnsperf", "usr/bin/dnsperf"), folder)


def test_queries_of_containers(bench, rounds):
    for size in SIZES:
        with stage(f"asking each server for {size:,} names once"):
            for server, address in SERVERS.items():
                assert len(bench.cluster.addresses((address, 53), f"web-{size - 1}.service.consul")) == INSTANCES
                bench.ask(server, size, 1, "-n", "1", "-q", str(UNDER_WAY), "-Q", "2000")
        rates = in_turn(rounds, f"{size:,} names", {each: partial(bench.throughput, each, size) for each in SERVERS})
        compare(f"Queries a second, {size:,} names (more is better)", rates)
        tell(f"{size:,} names: this package / {ARTICLE}", f"{rates[OWN] / rates[ARTICLE]:.2f}", ">= 3")
        fastest = max(rates["CoreDNS"], rates["unbound"])
        tell(f"{size:,} names: this package / the faster of CoreDNS and unbound", f"{rates[OWN] / fastest:.2f}", ">= 1")
    slow = in_turn(rounds, "p99", {each: partial(bench.p99, each) for each in SERVERS})
    tabulate(
        ("server", f"p99 at {STEADY_RATE:,} queries a second", f"a removed service is gone, slowest of {STOPS}"),
        [(each, f"{slow[each]:.2f} ms", f"{bench.staleness(each):.1f} ms") for each in SERVERS],
    )
