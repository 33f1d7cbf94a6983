"""How soon another host resolves a container that has started, beside bare registrations by Consul's API.

`inv bench.registrar` runs this file. There are a server, the agent of the containers' host, and the package's agent
and dnsmasq of the other host. Docker is a stand-in, because the real one starts only a few containers a second. With
--registrator PATH, Registrator's own program gets a burst as well.
"""

import contextlib
import itertools
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from subprocess import PIPE

import pytest

from consul_docker_host.core.report import stage
from tests.host.dns_cluster import PORT_53, STOCK, running_cluster, wait_until
from tests.install.native import ADDRESS, NATIVE, engine_command
from tests.support.figures import OWN, compare, counted, draw, in_turn, percentile, tell
from tests.support.machines.frames import dns_question
from tests.support.programs.registrator import World, running_world

pytestmark = pytest.mark.timeout(3600)
BARE = "bare API calls"
RATES, RATE_SECONDS, FEWEST = (1, 10, 20, 50), 3, 7
BURST, SAMPLES = 1000, 20
# As many requests as the package's registrar sends at once, and the interval of Registrator's full sync.
AT_ONCE, RESYNC_SECONDS = 8, 30
POLL_SECONDS, RESOLVE_SECONDS, WAIT_SECONDS = 0.005, 30, 120
# No name is used twice, so that none is in a cache.
NUMBERS = itertools.count()


class Api:
    """Registers services at the agent, with no other work."""

    def __init__(self, cluster, pool):
        self.call, self.pool = partial(cluster.api, at=STOCK), pool

    def start(self, name):
        """Register a service, without waiting for the answer."""
        service = {"Name": name, "Address": ADDRESS, "Port": 20_000, "Tags": ["a", "b"]}
        self.pool.submit(self.call, "agent/service/register", service)

    def stop(self, name):
        """Remove a service, without waiting for the answer."""
        self.pool.submit(self.call, f"agent/service/deregister/{name}")


@contextlib.contextmanager
def container():
    """Give the ID of a process in a network of its own, and a function after which it listens at port 80."""
    program = "import socket, sys; print(); input(); server = socket.create_server(('', 80)); print(); sys.stdin.read()"
    with subprocess.Popen(["unshare", "--net", sys.executable, "-uc", program], stdin=PIPE, stdout=PIPE) as process:

        def listen():
            process.stdin.write(b"\n")
            process.stdin.flush()
            assert process.stdout.readline()

        assert process.stdout.readline()
        yield process.pid, listen


@contextlib.contextmanager
def registrar(cluster, folder, engine=NATIVE, program=Path()):
    """Give a Docker whose containers a registrar publishes."""
    folder.mkdir()
    world = World()
    with running_world(world, folder) as (link, _), container() as (world.process, listen):
        listen()
        options = {"socket": link, "consul": f"{STOCK}:8500", "resync": RESYNC_SECONDS}
        argv, variables = engine_command(engine, program, folder, **options)
        if engine == NATIVE:
            (folder / "root/proc").symlink_to("/proc")
        cluster.start("registrar", "env", *(f"{name}={value}" for name, value in variables.items()), *argv)
        burst(cluster, world, 1)
        yield world
        cluster.stop("registrar")


def new_names(count):
    return [f"web-{next(NUMBERS)}" for _ in range(count)]


def wait_for_catalogue(cluster, count):
    """Wait until the server has so many services beside its own."""
    begin = time.monotonic()
    while len(cluster.api("catalog/services", method="GET")) != count + 1:
        assert time.monotonic() - begin < WAIT_SECONDS, f"the catalog does not get {count} services"
        time.sleep(0.05)


def stop_all(cluster, source, names):
    for name in names:
        source.stop(name)
    wait_for_catalogue(cluster, 0)


def burst(cluster, source, count=BURST):
    """Return the seconds until the catalogue has the services of containers that start at the same moment."""
    names, begin = new_names(count), time.monotonic()
    for name in names:
        source.start(name)
    wait_for_catalogue(cluster, count)
    seconds = time.monotonic() - begin
    stop_all(cluster, source, names)
    return seconds


def describe(cluster, names):
    """Say how far the names have come that do not resolve."""
    agent, catalogue = (
        cluster.api("agent/services", method="GET", at=STOCK),
        cluster.api("catalog/services", method="GET"),
    )
    held = {each["Service"] for each in agent.values()}
    return f"of {names} the agent has {names & held}, and the catalog {names & set(catalogue)}"


def delays(cluster, source, rate):
    """Start containers at a steady rate; return the milliseconds until the other host resolves each."""
    names = new_names(max(FEWEST, rate * RATE_SECONDS))
    with cluster.inside(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as link:
        link.settimeout(10)
        link.connect(PORT_53)
        # Consul's cache may miss a registration that coincides with the name's first query:
        # https://github.com/hashicorp/consul/issues/16871
        for name in names:
            link.send(dns_question(f"{name}.service.consul"))
            link.recv(512)
        started, taken, begin = {}, {}, time.monotonic()
        while len(taken) < len(names):
            assert time.monotonic() - begin < RESOLVE_SECONDS, describe(cluster, started.keys() - taken.keys())
            for name in names[len(started) : int((time.monotonic() - begin) * rate) + 1]:
                started[name] = time.monotonic()
                source.start(name)
            time.sleep(POLL_SECONDS)
            for name in started.keys() - taken.keys():
                link.send(dns_question(f"{name}.service.consul"))
                if link.recv(512)[7]:
                    taken[name] = (time.monotonic() - started[name]) * 1000
    stop_all(cluster, source, names)
    return list(taken.values())


def delay_after_listening(cluster, world, number):
    """Return the seconds from a second instance's listening until the other host resolves it."""
    (name,), usual = new_names(1), world.process
    cluster.api("agent/service/register", {"Name": name, "Address": "192.0.2.1", "Port": 80}, at=STOCK)
    wait_for_catalogue(cluster, 1)
    with cluster.inside(lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as link, container() as (pid, listen):
        link.settimeout(10)
        link.connect(PORT_53)

        def instances():
            link.send(dns_question(f"{name}.service.consul"))
            return link.recv(512)[7]

        world.process = pid
        world.start(name)
        world.process = usual
        # Each sample meets another moment of the registrar's poll.
        time.sleep(0.5 + 0.013 * number)
        assert instances() == 1
        listen()
        begin = time.monotonic()
        while instances() < 2:
            assert time.monotonic() - begin < WAIT_SECONDS, "the second instance does not resolve"
            time.sleep(POLL_SECONDS)
        seconds = time.monotonic() - begin
    cluster.api(f"agent/service/deregister/{name}", at=STOCK)
    stop_all(cluster, world, [name])
    return seconds


def report_delays(cluster, sources, rounds):
    taken = {(name, rate): [] for rate in RATES for name in sources}
    for _ in counted(rounds, f"{RATES[0]} to {RATES[-1]} starts a second"):
        for name, rate in taken:
            taken[name, rate] += delays(cluster, sources[name], rate)
    p95 = {key: percentile(values, 95) for key, values in taken.items()}
    for name in sources:
        draw("Milliseconds until it resolves (p95), by starts a second", name, [(x, p95[name, x]) for x in RATES])
    most = max(p95[OWN, rate] - p95[BARE, rate] for rate in RATES)
    tell("p95 beyond that of bare API calls, at the worst rate", f"{most:.0f} ms", "<= 100 ms")


def test_from_a_container_to_its_name(request, rounds, tmp_path):
    with contextlib.ExitStack() as stack:
        with stage("starting three agents"):
            cluster = stack.enter_context(running_cluster(tmp_path, recursors=[]))
            wait_until(lambda: cluster.api("catalog/node/stock", method="GET"), "the agent of the containers' host")
        pool = ThreadPoolExecutor(AT_ONCE)
        stack.callback(pool.shutdown, cancel_futures=True)
        with registrar(cluster, tmp_path / "own") as docker:
            sources = {OWN: docker, BARE: Api(cluster, pool)}
            report_delays(cluster, sources, rounds)
            slowest = max(delay_after_listening(cluster, docker, number) for number in range(SAMPLES))
            tell(f"a second instance resolves after it listens, slowest of {SAMPLES}", f"{slowest:.2f} s", "<= 0.3 s")
            seconds = in_turn(rounds, "bursts", {name: partial(burst, cluster, sources[name]) for name in sources})
        if program := request.config.getoption("registrator"):
            with stage("Registrator"), registrar(cluster, tmp_path / "other", "image", Path(program)) as docker:
                seconds["Registrator"] = burst(cluster, docker)
        compare(f"Seconds to register {BURST:,} containers that start at once", seconds)
        tell(f"{BURST:,} containers: {OWN} / {BARE}", f"{seconds[OWN] / seconds[BARE]:.2f}", "<= 1.2")
