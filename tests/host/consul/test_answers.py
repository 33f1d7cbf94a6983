"""An answer that is refused, cut off or unreadable counts neither as empty nor as a timeout."""

import contextlib
import os
import socket
import time
from collections.abc import Iterator

import pytest

from host_program.consul import account, api
from host_program.settings import load_host
from host_program.system import sockets
from tests.host.dns_cluster import OURS, SERVER, Cluster, make_cluster, wait_until

LIMIT = 20


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Give a real server that answers at our address."""
    with make_cluster(tmp_path_factory.mktemp("answers")) as made:
        made.start_server(client_addr=f"{SERVER} {OURS}", limits={"http_max_conns_per_client": LIMIT})
        wait_until(lambda: made.api("catalog/nodes", method="GET"), "a leader", 60)
        yield made


@contextlib.contextmanager
def crowded(cluster: Cluster) -> Iterator[None]:
    """Hold more connections to our address than Consul permits."""
    with contextlib.ExitStack() as stack:
        for _ in range(LIMIT + 5):
            stack.enter_context(cluster.inside(lambda: socket.create_connection((OURS, 8500))))
        yield
    wait_until(lambda: cluster.api("status/leader", method="GET", at=OURS), "a free connection")


@pytest.mark.slow
@pytest.mark.parametrize("token", ["", "secret"])
@pytest.mark.parametrize("content", [b"", b"x" * 500_000], ids=["GET", "PUT"])
def test_the_limit_of_connections_is_no_timeout(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, token: str, content: bytes
) -> None:
    """Consul answers and closes at once, so the connection has no owner whom a token could be sent to."""
    monkeypatch.setattr(account, "trusted", lambda _: frozenset({os.geteuid()}))
    # Only a thread enters the cluster's network.
    monkeypatch.setattr(sockets, "TABLES", ("/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"))
    # Below a prefix, nobody asks for the owner.
    host = load_host(str(cluster.host.root))._replace(root="")
    options = {"method": "PUT" if content else "GET", "token": token, "content": content, "at": (OURS, 8500)}
    with crowded(cluster):
        for _ in range(10):
            begin = time.monotonic()
            status, body = cluster.inside(lambda: api.fetch(host, "kv/a", seconds=10, **options))
            assert (status, b"concurrent connections" in body) == (429, True)
            assert time.monotonic() - begin < 10
