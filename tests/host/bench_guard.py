"""What the guard costs containers: the time of a question to dnsmasq, and of a large answer by HTTP, with and without.

`inv bench.guard` runs this file. There are two hosts, network namespaces with a bridge of Docker's name and a container
each; one has the guard's table. The real dnsmasq and a server of one large file answer at our address. Both hosts are
asked in turn, because the machine's speed drifts by more than the guard costs, and one question follows the other,
because the table limits how many a container may ask at once.
"""

import contextlib
import os
import shutil
import socket
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

import pytest

from host_program.system import netns as namespace
from tests.host.conftest import FakeHost, needs_root
from tests.host.firewall.common import GUARD
from tests.host.wires import Network, make_network
from tests.support.figures import compare, counted, tell
from tests.support.machines.frames import dns_question

ADDRESS = "169.254.1.1"
GOAL = 1.03
NAME = "web.service.consul"
# Fewer than the guard takes from one container in a second.
QUESTIONS = 1000
PAUSE = 0.0004
MEBIBYTES = 2048
CHUNK = bytes(1 << 20)
# What Docker has on each of its hosts: the kernel follows all connections for it, with and without the guard.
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


@contextlib.contextmanager
def make_host(name: str) -> Iterator[Network]:
    """Give a host whose dnsmasq and web server answer a container."""
    with make_network(name) as made:
        made.connect(made.container, "veth1", master="docker0", subnet="172.30.0")
        enter = ["ip", "netns", "exec", made.host]
        subprocess.run([*enter, "nft", "-f", "-"], input=DOCKERS_RULES, text=True, check=True)
        argv = [*enter, str(shutil.which("dnsmasq")), "--no-daemon", "--conf-file=/dev/null", "--no-resolv"]
        argv += ["--no-hosts", "--user=root", f"--listen-address={ADDRESS}", "--bind-interfaces"]
        server = subprocess.Popen([*argv, f"--host-record={NAME},10.0.0.1"], stderr=subprocess.DEVNULL)
        listener = inside(made.host, lambda: socket.create_server((ADDRESS, 8500)))
        threading.Thread(target=serve, args=(listener,), daemon=True).start()
        try:
            yield made
        finally:
            listener.close()
            server.kill()
            server.wait()


@pytest.fixture(scope="module")
def hosts() -> Iterator[tuple[Network, Network]]:
    """Give two hosts, on one processor: which one a program wakes up on takes longer than the guard."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(before)})
    try:
        with make_host("without") as without, make_host("guarded") as guarded:
            yield without, guarded
    finally:
        os.sched_setaffinity(0, before)


def inside(netns: str, make: Callable[[], socket.socket]) -> socket.socket:
    """Return a socket that is opened in a namespace, and stays there."""
    made = namespace.inside(f"/run/netns/{netns}", make)
    assert made is not None
    return made


def serve(listener: socket.socket) -> None:
    """Send the large file to whoever connects."""
    while True:
        try:
            client, _ = listener.accept()
        except OSError:
            return
        with client:
            for _ in range(MEBIBYTES):
                client.sendall(CHUNK)


def time_questions(hosts: tuple[Network, Network]) -> list[float]:
    """Return the median time of a question and its answer on each host, in microseconds."""

    def connect() -> socket.socket:
        link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        link.settimeout(5)
        link.connect((ADDRESS, 53))
        return link

    question, taken = dns_question(NAME), [[0.0] * QUESTIONS for _ in hosts]
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(inside(host.container, connect)) for host in hosts]
        for number in range(QUESTIONS):
            # Whoever comes second finds more in the processor's cache.
            for place in (0, 1) if number % 2 else (1, 0):
                begin = time.perf_counter()
                links[place].send(question)
                assert links[place].recv(512)[7] == 1
                taken[place][number] = time.perf_counter() - begin
            time.sleep(PAUSE)
    return [statistics.median(found) * 1e6 for found in taken]


def time_download(hosts: tuple[Network, Network]) -> list[float]:
    """Return the seconds of a large answer of each host."""
    buffer, taken = bytearray(1 << 20), []
    for host in hosts:
        begin = time.perf_counter()
        with inside(host.container, lambda: socket.create_connection((ADDRESS, 8500), 5)) as link:
            while link.recv_into(buffer):
                pass
        taken.append(time.perf_counter() - begin)
    return taken


def prepare_guard(host: FakeHost) -> None:
    """Give the host what the guard finds on a real one."""
    host.write("etc/passwd", "root:x:0:0::/:/bin/sh\nconsul:x:990:990::/:/bin/false\n")
    # As on nearly every host, nobody may choose the route of a packet.
    host.write("proc/sys/net/ipv4/conf/all/accept_source_route", "0\n")


@needs_root
@pytest.mark.parametrize(
    ("measure", "what", "unit"),
    [(time_questions, "a DNS query", "Microseconds"), (time_download, "2 GiB by HTTP", "Seconds")],
)
def test_the_cost_of_the_guard(host, hosts, rounds, measure, what, unit):
    prepare_guard(host)
    host.call(GUARD, "up", netns=hosts[1].host)
    host.call(GUARD, "check", netns=hosts[1].host)
    measure(hosts)
    found = [measure(hosts) for _ in counted(rounds, what)]
    without, with_it = (statistics.median(values) for values in zip(*found, strict=True))
    compare(f"{unit} for {what}", {"with the guard": with_it, "without": without}, own=("with the guard",))
    ratio = statistics.median(guarded / free for free, guarded in found)
    tell(f"{what}: with the guard / without", f"{ratio:.3f}", f"<= {GOAL:.2f}")
