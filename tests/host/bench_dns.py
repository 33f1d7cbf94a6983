"""Queries a second through port 53 of a client agent, and how soon a stopped service is gone from its answers.

`inv bench.dns` runs this file. The package's dnsmasq and agent are compared with the article's set-up: a stock dnsmasq
that forwards to a stock client agent. Both have the same server, and are asked in turn.
"""

from __future__ import annotations

import collections
import socket
import statistics
import time

import dns.message
import pytest

from tests.host.dns_cluster import BARE_DNSMASQ, CONTROL, PORT_53, STOCK, running_cluster, wait_until
from tests.support.figures import tell

ARTICLE = (STOCK, 53)
# dnsmasq forwards equal queries only once while it waits, so no two of those under way are equal.
SERVICES, INSTANCES, AT_ONCE = 100, 3, 50
SECONDS = 4
STOPS = 50


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("bench"), recursors=[]) as made:
        options = (f"--server=/consul/{STOCK}#{CONTROL[1]}", f"--listen-address={STOCK}", "--bind-interfaces")
        made.start("article", *BARE_DNSMASQ, "--no-resolv", *options)
        for number in range(SERVICES):
            made.register(f"web-{number}", *(f"10.1.{number}.{each + 1}" for each in range(INSTANCES)))
        made.wait_for_names(ARTICLE)
        yield made


def queries_a_second(place, seconds):
    """Return how many queries a second get all instances as their answer."""
    queries = [dns.message.make_query(f"web-{n}.service.consul", "A", id=n).to_wire() for n in range(SERVICES)]
    waiting = collections.deque(queries)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
        link.settimeout(10)
        link.connect(place)
        count, begin = 0, time.perf_counter()
        for _ in range(AT_ONCE):
            link.send(waiting.popleft())
        while (taken := time.perf_counter() - begin) < seconds:
            answer = link.recv(512)
            assert answer[7] == INSTANCES
            waiting.append(queries[answer[1]])
            link.send(waiting.popleft())
            count += 1
        for _ in range(AT_ONCE):
            link.recv(512)
    return count / taken


def test_queries_a_second(cluster, rounds):
    def measure(seconds):
        return [cluster.inside(lambda at=place: queries_a_second(at, seconds)) for place in (PORT_53, ARTICLE)]

    measure(1)
    found = [measure(SECONDS) for _ in range(rounds)]
    ours, article = (statistics.median(values) for values in zip(*found, strict=True))
    tell(
        f"DNS, client: {ours:.0f} queries/s at port 53 / {article:.0f} of the article's set-up (medians of {rounds})",
        f"{statistics.median(first / second for first, second in found):.1f}",
        ">= 3",
    )


def test_stop_to_gone(cluster):
    """The service stops on another host, whose agent tells the server."""
    taken = []
    for _ in range(STOPS):
        cluster.api("agent/service/register", {"Name": "stopping", "Port": 80}, at=STOCK)
        wait_until(lambda: cluster.addresses(PORT_53, "stopping.service.consul"), "the service")
        begin = time.perf_counter()
        cluster.api("agent/service/deregister/stopping", at=STOCK)
        wait_until(lambda: not cluster.addresses(PORT_53, "stopping.service.consul"), "no service")
        taken.append(time.perf_counter() - begin)
    tell(
        f"a service stops -> it is gone at port 53, slowest of {STOPS}; median {statistics.median(taken):.3f} s",
        f"{max(taken):.3f} s",
        "<= 1.000 s",
    )
