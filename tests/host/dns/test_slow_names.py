"""A container that asks for names whose servers do not answer leaves the names of all others as they are."""

import json
import re
import subprocess
import sys
import time

import pytest

from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import FakeHost, needs_root

# The server answers one name and is silent to all others, as a server that a container owns would be.
STORY = """
import json, os, socket, subprocess, sys, threading, time

subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.2", 53))

def question(name):
    labels = b"".join(bytes([len(part)]) + part for part in name.encode().split(b"."))
    return os.urandom(2) + bytes.fromhex("01000001000000000000") + labels + bytes.fromhex("0000010001")

def serve():
    while True:
        text, source = server.recvfrom(4096)
        if b"fast" in text:
            server.sendto(text[:2] + b"\\x81\\x80" + text[4:], source)

threading.Thread(target=serve, daemon=True).start()
line = ["dnsmasq", "-k", "-C", "/dev/null", "--no-resolv", "--server=127.0.0.2", "--listen-address=127.0.0.1"]
dnsmasq = subprocess.Popen([*line, "--bind-interfaces", "--user=root", "--pid-file=", *sys.argv[1:]])
client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
client.settimeout(1)
client.connect(("127.0.0.1", 53))
codes = []

def ask(name):
    for _ in range(10):
        try:
            client.send(question(name))
            return client.recv(4096)[3] & 15
        except (TimeoutError, ConnectionRefusedError):
            time.sleep(0.1)

assert ask("fast0.example") == 0
attacker = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
attacker.connect(("127.0.0.1", 53))
for number in range(2000):
    attacker.send(question(f"slow{number}.example"))
    if number % 100 == 99:
        time.sleep(0.02)
        codes.append(ask(f"fast{number}.example"))
sockets = len(os.listdir(f"/proc/{dnsmasq.pid}/fd"))
dnsmasq.kill()
print(json.dumps([codes, sockets]))
"""


DROP_IN = "usr/lib/systemd/system/dnsmasq.service.d/50-consul-docker-host.conf"


@needs_root
def test_two_thousand_slow_names_end_nobodys_outside_names(host: FakeHost) -> None:
    host.write("usr/lib/systemd/system/dnsmasq.service", "[Service]\nExecStart=/usr/sbin/dnsmasq -k\n")
    host.script("dnsmasq")
    words = host.read("run/consul-docker-host/dnsmasq.env").replace('"', " ").split()
    limits = [word for word in words if word.startswith("--dns-forward-max")]
    started = time.monotonic()
    # Many hosts have a higher DefaultLimitNOFILE for their databases.
    files = re.search(r"^LimitNOFILE=(\d+)$", host.read(DROP_IN), re.MULTILINE)
    number = files[1] if files else "10000"
    argv = ["prlimit", f"--nofile={number}", "unshare", "--net", sys.executable, "-c", STORY, *limits]
    done = subprocess.run(argv, check=True, capture_output=True, text=True, timeout=scaled(60))
    print(f"2000 slow names and 20 fast ones took {time.monotonic() - started:.1f} s")
    codes, sockets = json.loads(done.stdout)
    assert codes == [0] * 20
    assert sockets < 400, "dnsmasq looks at each of them whenever a packet arrives"


@pytest.mark.parametrize("argument", ["-0 500", "--dns-forward-max=500"])
def test_a_limit_of_the_administrator_is_kept(host: FakeHost, argument: str) -> None:
    host.write("usr/lib/systemd/system/dnsmasq.service", f"[Service]\nExecStart=/usr/sbin/dnsmasq -k {argument}\n")
    host.script("dnsmasq")
    assert "10000" not in host.read("run/consul-docker-host/dnsmasq.env").replace("--cache-size=10000", "")
