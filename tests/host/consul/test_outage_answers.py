"""The leader probe against mock servers: the answers of Consul 1.15 and later, and answers that no Consul gives."""

import contextlib
import socket
import threading
import time
from types import SimpleNamespace

import pytest

from host_program.consul.config import effective
from host_program.consul.outage import servers
from host_program.health.checks import consul, joined
from host_program.health.probes import join
from host_program.health.probes.servers import probe_outage
from host_program.settings import load_host
from tests.host.cluster.member_kit import as_member, new_host, rendering, write

ADDRESS = "127.0.0.2"


def text(words):
    return (bytes([0xA0 + len(words)]) if len(words) < 32 else b"\xda" + len(words).to_bytes(2)) + words.encode()


def reply(error="", body=b"\x80"):
    return b"\x83\xa5Error" + text(error) + b"\xa3Seq\x01\xadServiceMethod\xa1M" + body


@pytest.fixture
def serve(monkeypatch):
    """Give what starts a server without TLS, which answers one byte at a time, and returns its port."""
    monkeypatch.setattr(servers, "tls_context", lambda *_: SimpleNamespace(wrap_socket=contextlib.nullcontext))

    def run(listener, answer):
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as link, contextlib.suppress(OSError):
                    link.recv(1)
                    for byte in answer(link.recv(4096)):
                        link.sendall(bytes([byte]))
                        time.sleep(0.001)

    with socket.create_server((ADDRESS, 0)) as listener:

        def start(answer):
            threading.Thread(target=run, args=(listener, answer), daemon=True).start()
            return listener.getsockname()[1]

        yield start
        listener.shutdown(socket.SHUT_RDWR)


def since_1_15(request):
    if not request.endswith(b"\x81" + text("Datacenter") + text("east")):
        return reply("mismatched datacenter (client_dc='' server_dc='east'); check client has same datacenter set")
    return reply("no PEM-encoded data found") if b"AutoEncrypt.Sign" in request else reply(body=text("10.0.0.1:8300"))


@pytest.mark.parametrize("theirs", [None, 'datacenter = "EAST"', 'datacenter = "east"\nauto_encrypt { tls = true }'])
def test_a_request_names_the_datacenter(rendered, tmp_path, serve, theirs):
    host = new_host(rendered, tmp_path, f"RETRY_JOIN={ADDRESS}\n")
    host = write(host, "/etc/consul.d/own.hcl", f"ports {{ server = {serve(since_1_15)} }}\n{theirs or ''}")
    if theirs is None:
        host = write(as_member(host, "client"), "/etc/consul-docker-host/cluster/servers", ADDRESS)
    rendering(host)
    assert servers.entries(host, effective.read(host)) == [ADDRESS]
    assert servers.survey(host, effective.read(host)).leading == [ADDRESS]


@pytest.mark.parametrize(
    ("kind", "answer", "expected"),
    [
        (servers.CALLS, reply(body=text("[2001:db8::1]:8300")), (True, "")),
        (servers.CALLS, reply(body=text("")), (False, "")),
        (servers.CALLS, reply(body=text("node-1")), (False, "node-1")),
        (servers.CALLS, reply(body=b"\x81\xa1a\x01"), (False, "{'a': 1}")),
        (servers.CALLS, reply("the moon is down"), (False, "the moon is down")),
        (servers.WITHOUT_CERTIFICATE, reply("rpc error making call: no PEM-encoded data found"), (True, "")),
        (servers.WITHOUT_CERTIFICATE, reply("No cluster leader"), (False, "")),
        (servers.WITHOUT_CERTIFICATE, reply("the moon is down"), (False, "the moon is down")),
        (servers.WITHOUT_CERTIFICATE, reply(body=text("")), (False, "an empty answer")),
        (servers.CALLS, b"HTTP/1.1 400 Bad Request\r\n", (False, "not an RPC answer")),
        (servers.CALLS, reply()[:9], (False, "the connection was closed")),
        (servers.CALLS, b"", (False, "the connection was closed")),
    ],
)
def test_only_a_known_answer_means_no_leader(serve, kind, answer, expected):
    assert servers.probe(servers.Access(serve(lambda _: answer), kind), ADDRESS) == expected


def test_a_server_that_is_frozen_or_down_has_no_leader(monkeypatch):
    monkeypatch.setattr(servers, "ANSWER_SECONDS", 0.1)
    with socket.create_server((ADDRESS, 0)) as listener:
        access = servers.Access(listener.getsockname()[1], servers.CALLS)
        assert servers.probe(access, ADDRESS) == (False, "")
    assert servers.probe(access, ADDRESS) == (False, "")


@pytest.mark.parametrize("has_certificate", [True, False])
def test_check_reports_an_unknown_answer(rendered, tmp_path, serve, has_certificate):
    port = serve(lambda _: reply("the moon is down"))
    host = new_host(rendered, tmp_path, f"RETRY_JOIN={ADDRESS}\n")
    rendering(write(host, "/etc/consul.d/own.hcl", f"ports {{ server = {port} }}"))
    host = load_host(host.root)
    # Below a prefix, `check` connects to no server.
    found = probe_outage(host._replace(root=""), effective.read(host))
    agent = SimpleNamespace(known_servers=3)
    facts = SimpleNamespace(host=host, outage=found, consul=SimpleNamespace(agent=agent, join_error=None))
    if has_certificate:
        finding = joined._by_servers(facts)
        said, remedy = finding.text, finding.remedy
    else:
        said, remedy = consul._why_unsigned(facts, join.JoinError(join.DOWN, ADDRESS, "connection refused"))
    assert f"{ADDRESS} answers in a form that this package does not know: the moon is down" in said
    assert "systemctl restart consul" in remedy
