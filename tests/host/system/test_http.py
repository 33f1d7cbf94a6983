"""What the host program adds to http.client: a deadline, a limit, and no request to a stranger."""

import contextlib
import os
import socket
import threading
import time
from collections.abc import Iterable, Iterator
from itertools import chain, repeat

import pytest

from host_program.containers.registrar import engine
from host_program.settings import load_host
from host_program.system import http, sockets
from host_program.system.process import timeout_factor
from tests.host.conftest import FakeHost

GET = http.Request("GET", "/", {})
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


@contextlib.contextmanager
def serving(parts: Iterable[bytes], *, pause: float = 0, awaits_request: bool = True) -> Iterator[tuple[str, int]]:
    """Give the address of a server that sends these parts to one client, and then closes the connection."""

    def serve() -> None:
        with contextlib.suppress(OSError), server.accept()[0] as link:
            if awaits_request:
                link.recv(4096)
            for part in parts:
                link.sendall(part)
                time.sleep(pause)

    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(30)
        thread = threading.Thread(target=serve)
        thread.start()
        yield server.getsockname()
        thread.join()


def chunk(content: bytes) -> bytes:
    return b"%x\r\n%s\r\n" % (len(content), content)


def test_chunks_are_joined() -> None:
    with serving([CHUNKED, chunk(b"[1,"), chunk(b"2]"), chunk(b"")]) as at:
        assert http.exchange(at, GET, 10) == (200, b"[1,2]")


@pytest.mark.parametrize("answer", [CHUNKED + chunk(b"[]"), b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n[]"])
def test_an_answer_that_is_cut_off_is_an_error(answer: bytes) -> None:
    with serving([answer]) as at, pytest.raises(http.UnreadableError, match="cut off"):
        http.exchange(at, GET, 10)


def test_an_endless_answer_is_an_error() -> None:
    endless = chain([CHUNKED], repeat(chunk(b" " * 2**20), 200))
    with serving(endless) as at, pytest.raises(http.UnreadableError, match=r"longer than \d+ MB"):
        http.exchange(at, GET, 60)


@pytest.mark.parametrize("head", [b"HTTP/1.1 200 OK\r\nName: ", b"HTTP/1.1 200 OK\r\n\r\n"], ids=["head", "body"])
def test_an_answer_that_trickles_ends_at_the_deadline(head: bytes) -> None:
    with serving([head, *[b"x"] * 200], pause=0.05) as at, pytest.raises(http.SilentError, match="timed out"):
        http.exchange(at, GET, 0.3 / timeout_factor())


def test_a_connection_without_an_owner_may_refuse_but_not_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sockets, "acceptor", lambda *_: None)
    users = frozenset({os.geteuid()})
    with serving([b"HTTP/1.1 429 X\r\n\r\nbusy"], awaits_request=False) as at:
        assert http.exchange(at, GET, 10, users=users) == (429, b"busy")
    with serving([b"HTTP/1.1 200 OK\r\n\r\n[]"], awaits_request=False) as at, pytest.raises(PermissionError):
        http.exchange(at, GET, 10, users=users)


def test_an_error_does_not_quote_a_token() -> None:
    with serving([]) as at, pytest.raises(http.SilentError) as raised:
        http.exchange(at, GET._replace(headers={"X-Consul-Token": "secret\nmore"}), 10)
    assert "secret" not in str(raised.value)


def test_events_outlast_the_deadline_and_may_span_chunks(host: FakeHost, monkeypatch: pytest.MonkeyPatch) -> None:
    event = b'{"Action": "start", "Actor": {"ID": "a"}}\n'
    monkeypatch.setattr(engine, "BURST_SECONDS", 0.1 / timeout_factor())
    with serving([CHUNKED, chunk(event + event[:9]), chunk(event[9:]), chunk(b"")], pause=0.2) as at:
        monkeypatch.setattr(engine, "find_socket", lambda _: at)
        assert list(engine.events(load_host(str(host.root)))) == [engine.Event(), *[engine.Event("a", "start")] * 2]
