"""Clusters of three servers and 10 or more clients, with 5,000 services: convergence, load, and a dead host's names.

`inv bench.scale` runs this file. The servers are whole hosts that `init` and `join` set up. The clients join with a
token as well, and have the package's configuration, but no systemd (light_clients.py).
"""

import contextlib
import http.client
import json
import math
import os
import re
import socket
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

from consul_docker_host.core.report import stage
from host_program.system import netns
from tests.install.light_clients import light_clients
from tests.support.figures import tabulate
from tests.support.machines.frames import dns_question
from tests.support.members import DIRECTORY, form, fresh_hosts, token
from tests.support.packages import ADDRESS

pytestmark = [pytest.mark.family("deb"), pytest.mark.timeout(3600)]
FEW, SERVICES, ESTIMATED = 10, 5000, (500, 1000, 5000)
JOINS_AT_ONCE, DEATHS = 4, 3
# Each agent compares its services with the catalogue about once a minute.
IDLE_SECONDS = 60
WAIT_SECONDS = 300
# Consul's gossip_lan.suspicion_mult: a silent member is dead after so many seconds for each power of ten of members.
SUSPICION = 4


class Result(NamedTuple):
    """What a cluster of so many clients takes: seconds, per cent of a core, and MiB."""

    clients: int
    joining: float
    registering: float
    death: float
    server_cpu: float
    server_memory: float
    client_cpu: float
    client_memory: float


def first_process(host):
    """Return the ID, on this machine, of a container's first process."""
    if not host.container.attrs["State"]["Pid"]:
        host.container.reload()
    return host.container.attrs["State"]["Pid"]


def inside(host, function):
    return netns.inside(f"/proc/{first_process(host)}/ns/net", function)


@contextlib.contextmanager
def api_of(host, secret=""):
    """Give a function that calls a host's agent."""
    with contextlib.closing(http.client.HTTPConnection(ADDRESS, 8500)) as connection:
        connection.sock = inside(host, lambda: socket.create_connection((ADDRESS, 8500), WAIT_SECONDS))

        def call(path, body=None):
            text = body and json.dumps(body)
            connection.request("PUT" if body else "GET", f"/v1/{path}", text, {"X-Consul-Token": secret})
            answer = connection.getresponse()
            content = answer.read()
            assert answer.status == 200, content
            return json.loads(content or "null")

        yield call


def wait_until(condition, what):
    begin = time.monotonic()
    while not condition():
        assert time.monotonic() - begin < WAIT_SECONDS, f"timeout: {what}"
        time.sleep(0.2)


def join_all(clients, server):
    """Start the clients, a few at a time; return the seconds until the catalogue has all as alive."""
    begin = time.monotonic()

    def wait_for(count):
        def is_enough():
            return sum(check["Node"].startswith("client-") for check in server("health/state/passing")) >= count

        wait_until(is_enough, f"{count} clients")

    for number, host in enumerate(clients):
        wait_for(number + 1 - JOINS_AT_ONCE)
        host.container.start()
    wait_for(len(clients))
    return time.monotonic() - begin


def register_all(clients, server):
    """Return the seconds until the catalogue has the services that the clients' agents are given."""

    def register(first):
        with api_of(clients[first]) as agent:
            for number in range(first, SERVICES, len(clients)):
                agent("agent/service/register", {"Name": f"web-{number}", "Port": 20_000 + number})

    begin, pool = time.monotonic(), ThreadPoolExecutor(FEW)
    try:
        list(pool.map(register, range(len(clients))))
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
    wait_until(lambda: len(server("catalog/services")) == SERVICES + 1, "all services")
    return time.monotonic() - begin


def idle_use(agents):
    """Return the per cent of a core that each agent uses while nothing changes, and its MiB, by its directory."""

    def cpu(agent):
        fields = (agent / "stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def memory(agent):
        return int(re.search(r"^VmRSS:\s*(\d+)", (agent / "status").read_text(), re.MULTILINE)[1]) / 1024

    before, sizes = [cpu(agent) for agent in agents], []
    # Go's garbage collection makes the size go up and down.
    for _ in range(IDLE_SECONDS // 5):
        time.sleep(5)
        sizes.append([memory(agent) for agent in agents])
    shares = [(cpu(agent) - first) * 100 / IDLE_SECONDS for agent, first in zip(agents, before, strict=True)]
    return shares, [statistics.mean(each) for each in zip(*sizes, strict=True)]


def death(clients, number):
    """Kill a client; return the seconds until its service is gone from the DNS answers of another client."""
    with inside(clients[-1], lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) as link:
        link.settimeout(30)
        link.connect((ADDRESS, 8600))

        def resolves():
            link.send(dns_question(f"web-{number}.service.consul"))
            return link.recv(512)[7] > 0

        assert resolves()
        begin = time.monotonic()
        clients[number].container.kill()
        wait_until(lambda: not resolves(), "the name is gone")
        return time.monotonic() - begin


def measure(servers, clients):
    count = len(clients)
    with api_of(servers[0], servers[0].file(f"{DIRECTORY}/management.token").text.strip()) as server:
        with stage(f"{count} clients join"):
            joining = join_all(clients, server)
        with stage(f"they register {SERVICES:,} services"):
            registering = register_all(clients, server)
        main = "systemctl show --value --property=MainPID consul"
        agents = [Path(f"/proc/{first_process(host)}/root/proc/{host.output(main)}") for host in servers]
        with stage("the cluster is idle"):
            cpu, memory = idle_use([*agents, *(Path(f"/proc/{first_process(host)}") for host in clients)])
        assert not [check for check in server("health/state/critical") if check["Node"].startswith("client-")]
    with stage(f"{DEATHS} clients die"):
        gone = statistics.median(death(clients, number) for number in range(DEATHS))
    of_clients = (statistics.median(values[len(servers) :]) for values in (cpu, memory))
    return Result(count, joining, registering, gone, max(cpu[: len(servers)]), max(memory[: len(servers)]), *of_clients)


def sizing_rows(few, many):
    """Yield the measured sizes, and larger ones: memory by a straight line, a death by the protocol's formula."""
    for each in (few, many):
        use = f"{each.server_cpu:.0f} %", f"{each.server_memory:,.0f} MiB"
        yield f"{each.clients:,}", *use, f"{each.death:.0f} s", "measured"
    slope = max(many.server_memory - few.server_memory, 0) / (many.clients - few.clients)
    for clients in ESTIMATED:
        memory = float(f"{many.server_memory + slope * (clients - many.clients):.2g}")
        seconds = many.death + SUSPICION * math.log10(clients / many.clients)
        # An idle server's CPU time grows by less than it varies.
        yield f"{clients:,}", "", f"{memory:,.0f} MiB", f"{seconds:.0f} s", "*extrapolated*"


def test_clusters_of_two_sizes(request, lab, settled, upstream):
    results = []
    for count in (FEW, request.config.getoption("hosts")):
        with contextlib.ExitStack() as stack:
            with stage(f"making three servers, and {count} clients"):
                servers = stack.enter_context(fresh_hosts(lab, settled, upstream, "one", "two", "three"))
                form(servers)
                clients = stack.enter_context(light_clients(lab, settled, count, token(servers[0])))
            results.append(measure(servers, clients))
    tabulate(
        ("", *(f"{each.clients} clients" for each in results)),
        [
            (f"all have joined, {JOINS_AT_ONCE} at a time", *(f"{each.joining:.0f} s" for each in results)),
            (f"the catalog has {SERVICES:,} new services", *(f"{each.registering:.0f} s" for each in results)),
            ("an idle client's CPU", *(f"{each.client_cpu:.1f} %" for each in results)),
            ("its memory", *(f"{each.client_memory:.0f} MiB" for each in results)),
        ],
    )
    tabulate(("clients", "a server's CPU", "its memory", "a dead host leaves DNS", "source"), sizing_rows(*results))
