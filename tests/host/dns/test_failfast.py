"""While Consul is away, dnsmasq refuses its names at once, whichever address of Consul its files name."""

import os
import socket
import subprocess
import time
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.speed import scaled
from host_program.system import dns_client, netns
from tests.host.conftest import SCRIPTS, FakeHost, needs_root

NETNS = f"cdh-away-{os.getpid()}"
PATH = f"/run/netns/{NETNS}"
OURS, LOOPBACK, PORT = "169.254.1.1", "127.0.0.1", 8600
# The second server is that of most guides.
DNSMASQ = (
    *("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--user=root"),
    *("--pid-file", f"--listen-address={OURS}", "--bind-interfaces", "--cache-size=0"),
    *(f"--server=/consul/{address}#{PORT}" for address in (OURS, LOOPBACK)),
)


@pytest.fixture
def away(host: FakeHost) -> Iterator[None]:
    """Run dnsmasq and the script in a network where nobody answers for Consul."""
    enter = ["ip", "netns", "exec", NETNS]
    subprocess.run(["ip", "netns", "add", NETNS], check=True)
    try:
        lines = f"link set lo up\naddress add {OURS}/32 dev lo\n"
        subprocess.run(["ip", "-n", NETNS, "-batch", "-"], input=lines, text=True, check=True)
        environment = os.environ | {"CONSUL_DOCKER_HOST_ROOT": str(host.root)}
        script = [*enter, str(host.root / SCRIPTS / "dns-gate"), "wait"]
        with subprocess.Popen([*enter, *DNSMASQ]) as server, subprocess.Popen(script, env=environment) as waiting:
            try:
                yield
            finally:
                server.terminate()
                waiting.terminate()
    finally:
        subprocess.run(["ip", "netns", "delete", NETNS], check=True)


def code_of_answer() -> int | None:
    """Return the response code; None without an answer within a second."""
    reply = netns.inside(PATH, lambda: dns_client.ask(OURS, 53, "web.service.consul", seconds=1))
    return reply.code if reply else None


def is_delivered() -> bool:
    """Return whether a program at the loopback address gets what is sent to Consul's port there."""

    def send() -> bool:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
            link.bind((LOOPBACK, PORT))
            link.settimeout(0.2)
            end = time.monotonic() + scaled(5)
            while time.monotonic() < end:
                try:
                    link.sendto(b"x", (LOOPBACK, PORT))
                    return link.recv(1) == b"x"
                except OSError:
                    time.sleep(0.1)
            return False

    return bool(netns.inside(PATH, send))


@needs_root
def test_consuls_names_are_refused_and_an_agent_at_the_loopback_address_is_reached(away: None) -> None:
    end = time.monotonic() + scaled(10)
    while code_of_answer() != dns_client.REFUSED:
        assert time.monotonic() < end
    assert [code_of_answer() for _ in range(9)] == [dns_client.REFUSED] * 9
    assert is_delivered()
