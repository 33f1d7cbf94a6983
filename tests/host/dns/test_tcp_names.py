"""A container gets answers over TCP as well, which it needs for each answer that is too large for a datagram."""

import os
import subprocess
import sys
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import FakeHost, needs_root
from tests.host.dns.kit import SOCKETS, boot

HOST, CONTAINER = (f"cdh-tcp-{os.getpid()}-{name}" for name in ("host", "container"))
# The container's own interface is a port of the host's bridge, and the address is on another interface.
LINKS = f"""
link add docker0 type bridge
address add 172.30.0.1/24 dev docker0
link set docker0 up
link set lo up
address add 169.254.1.1/32 dev lo
link add port type veth peer name eth0 netns {CONTAINER}
link set port master docker0 up
"""
INSIDE = """
address add 172.30.0.2/24 dev eth0
link set eth0 up
route add default via 172.30.0.1
"""
ASK = """
import sys, time
import dns.message, dns.query
ask = getattr(dns.query, sys.argv[1])
end = time.monotonic() + float(sys.argv[2])
while True:
    try:
        print(ask(dns.message.make_query("web.test", "A"), "169.254.1.1", timeout=2).answer[0][0])
        break
    except (OSError, EOFError, dns.exception.Timeout) as error:
        if time.monotonic() > end:
            sys.exit(f"{type(error).__name__}: {error}")
        time.sleep(0.1)
"""
CONF = "etc/dnsmasq.conf"
FEDORA = {CONF: "local-service=host\n", "var/lib/consul-docker-host/dnsmasq-everywhere": ""}
RESOLVED = "udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* cgroup:/system.slice/systemd-resolved.service <->\n"
FILES = {
    "Fedora's, which ran before": FEDORA,
    "Fedora's beside systemd-resolved": FEDORA | {SOCKETS: RESOLVED},
    "Fedora's at all addresses": FEDORA | {"etc/default/consul-docker-host": "DNS_LISTEN=all\n"},
    "one that served the loopback interface": {CONF: "listen-address=127.0.0.1\n"},
}


@pytest.fixture
def namespaces() -> Iterator[None]:
    """Give a host and a container on its bridge."""
    for name in (HOST, CONTAINER):
        subprocess.run(["ip", "netns", "add", name], check=True)
    try:
        for name, lines in ((HOST, LINKS), (CONTAINER, INSIDE)):
            subprocess.run(["ip", "-n", name, "-batch", "-"], input=lines, text=True, check=True)
        yield
    finally:
        for name in (HOST, CONTAINER):
            subprocess.run(["ip", "netns", "delete", name], check=True)


@needs_root
@pytest.mark.parametrize(
    ("protocol", "files"),
    [
        pytest.param("udp", {}, id="udp"),
        pytest.param("tcp", {}, id="tcp"),
        *(pytest.param("tcp", files, id=name, marks=pytest.mark.slow) for name, files in FILES.items()),
    ],
)
def test_a_container_gets_an_answer(host: FakeHost, namespaces: None, protocol: str, files: dict[str, str]) -> None:
    for path, text in ({CONF: ""} | files).items():
        host.write(path, text)
    host.write("usr/lib/systemd/system/dnsmasq.service", "[Service]\nExecStart=/usr/sbin/dnsmasq -k\n")
    boot(host)
    host.script("dnsmasq")
    words = host.read("run/consul-docker-host/dnsmasq.env").replace('"', " ").split()
    addresses = [word for word in words if word.startswith(("--listen-address", "--bind", "--interface", "--local"))]
    options = [f"--conf-file={host.root / CONF}", "--no-resolv", "--no-hosts", "--user=root", "--pid-file="]
    line = ["dnsmasq", "--keep-in-foreground", *options, "--host-record=web.test,192.0.2.7", *addresses]

    with subprocess.Popen(["ip", "netns", "exec", HOST, *line]) as server:
        try:
            argv = ["ip", "netns", "exec", CONTAINER, sys.executable, "-c", ASK, protocol, str(scaled(3))]
            output = subprocess.run(argv, check=False, capture_output=True, text=True, timeout=scaled(20))
        finally:
            server.terminate()

    assert output.stdout.strip() == "192.0.2.7", output.stderr
