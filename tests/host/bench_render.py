"""The time that rendering adds to each start of Consul when the settings are unchanged, as at most starts."""

from __future__ import annotations

import base64
import statistics
import subprocess
import time

import pytest

from tests.host.conftest import FakeHost
from tests.support.figures import tell

GOAL_MS = 500
KEY = base64.b64encode(bytes(range(32))).decode()
FILES = {"gossip": KEY, "agent": "agent-token", "dns": "dns-token", "services.token": "services-token"}
SECRETS = (
    "RETRY_JOIN='10.0.0.1 10.0.0.2'\nACL=deny\nGOSSIP_KEY_FILE=/etc/gossip\nAGENT_TOKEN_FILE=/etc/agent\n"
    "DNS_TOKEN_FILE=/etc/dns\nSERVICES_TOKEN_FILE=/etc/services.token\n"
    "CA_FILE=/etc/tls.cert\nCERT_FILE=/etc/tls.cert\nKEY_FILE=/etc/tls.key\n"
)
HOSTS = {"a client": "RETRY_JOIN=10.0.0.1\n", "a client with secrets and certificates": SECRETS}


def configure(host: FakeHost, text: str) -> None:
    """Write the settings, and the files that they name; render once."""
    for name, content in FILES.items():
        host.write(f"etc/{name}", f"{content}\n").chmod(0o640)
    tls = host.root / "etc/tls"
    argv = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=x"]
    subprocess.run([*argv, "-keyout", f"{tls}.key", "-out", f"{tls}.cert"], check=True, capture_output=True)
    host.configure(text)
    host.script("render", "consul")


def timed(host: FakeHost) -> float:
    """Return the seconds of one rendering; it changes nothing."""
    begin = time.perf_counter()
    done = host.script("render", "consul")
    taken = time.perf_counter() - begin
    assert done.stdout == ""
    return taken


@pytest.mark.parametrize("name", HOSTS)
def test_the_time_of_a_rendering(host: FakeHost, rounds: int, name: str) -> None:
    configure(host, HOSTS[name])
    seconds = statistics.median(timed(host) for _ in range(rounds))
    tell(f"rendering of {name} (median of {rounds})", f"{seconds * 1000:.0f} ms", f"<= {GOAL_MS} ms")
