"""Two network namespaces in which our address answers as a fault's folder of data says: a host's, and a container's.

What Consul and dnsmasq answer is decided here alone, for programs by real sockets and for tests in process without one.
"""

import contextlib
import json
import os
import selectors
import shutil
import socket
import struct
import subprocess
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

from host_program.consul import access
from host_program.system import netns

ADDRESS = "169.254.1.1"
DNS_PORT = 8600
# The container engine's socket, below the host's root.
ENGINE = "run/docker.sock"
READY = f"ip link set lo up && ip address add {ADDRESS}/32 dev lo && echo ready && exec sleep infinity"
# The type of a question for IPv4 addresses.
ADDRESSES = 1
COUNTERS = ("cachesize", "hits", "misses")
SILENT = ""
HEADER = struct.Struct("!6H")
# The fields of /v1/agent/self on which the program relies, with values that raise no alarm.
UNDOCUMENTED = {
    "DebugConfig": {
        **dict.fromkeys(("ACLsEnabled", "AutoEncryptTLS", "DNSOnlyPassing", "DNSUseCache", "LeaveOnTerm"), False),
        "ACLResolverSettings": {"ACLDefaultPolicy": "allow"},
        "BindAddr": "127.0.0.1",
        "DNSDomain": "",
        "HTTPAddrs": [],
        "HTTPBlockEndpoints": list(access.BLOCKED),
        "RPCHandshakeTimeout": "5s",
        "SkipLeaveOnInt": True,
        "StaticRuntimeConfig": {"EncryptVerifyIncoming": True},
        "TLS": {"InternalRPC": {"VerifyIncoming": False}},
    },
    "Stats": {
        "consul": {"known_servers": "0", "leader": "false"},
        "raft": {
            **dict.fromkeys(("applied_index", "fsm_pending", "last_log_index"), "0"),
            "latest_configuration": "[]",
            "state": "Leader",
        },
        "serf_lan": {"encrypted": "true", **dict.fromkeys(("failed", "left", "members"), "0")},
    },
}


def answer_name(data: Path, place: str, question: bytes) -> bytes:
    """Return what a DNS server answers; nothing where it is silent.

    The file dns-PLACE-name has the response code and the number of answers, dns-PLACE-own the numbers of dnsmasq,
    dns-PLACE-servers its servers, and dns-PLACE-outside the response code for the root of all names,
    for which dns-PLACE-outside-addresses may have another one where its addresses are asked for.
    """
    name = question[HEADER.size + 1 :].split(b"\0")[0]
    if name.startswith(b"servers"):
        return answer_servers(question, (data / f"dns-{place}-servers").read_text())
    if not name:
        kind = int.from_bytes(question[HEADER.size + 1 : HEADER.size + 3])
        addresses = data / f"dns-{place}-outside-addresses"
        is_other = kind == ADDRESSES and addresses.exists()
        outside = (addresses if is_other else data / f"dns-{place}-outside").read_text()
        return answer_header(question, int(outside), 0) if outside else b""
    counter = next((number for number, word in enumerate(COUNTERS) if name.startswith(word.encode())), None)
    numbers = (data / f"dns-{place}-{'name' if counter is None else 'own'}").read_text().split()
    if not numbers:
        return b""
    code, answers, text = (int(numbers[0]), int(numbers[1]), b"") if counter is None else (0, 1, b"")
    if counter is not None:
        digits = numbers[counter].encode()
        text = bytes([len(digits)]) + digits
    return answer_header(question, code, answers) + text


def answer_header(question: bytes, code: int, answers: int) -> bytes:
    """Return the beginning of an answer, with its question."""
    return HEADER.pack(int.from_bytes(question[:2]), 0x8180 | code, 1, answers, 0, 0) + question[HEADER.size :]


def answer_servers(question: bytes, servers: str) -> bytes:
    """Return dnsmasq's servers as it does: one text for each, in one answer with a pointer to its name."""
    texts = b"".join(bytes([len(line)]) + line.encode() for line in servers.splitlines())
    return answer_header(question, 0, 1) + struct.pack("!3HIH", 0xC00C, 16, 3, 0, len(texts)) + texts


def completed(itself: Any, usual: Any = UNDOCUMENTED) -> Any:
    """Return an agent's description of itself with the undocumented fields that a test has left out."""
    if not (isinstance(itself, dict) and isinstance(usual, dict)):
        return itself
    return usual | {key: completed(value, usual.get(key)) for key, value in itself.items()}


def answer_request(data: Path, request: bytes) -> bytes:
    """Return what the agent answers to an HTTP request: the file of its path, or the status in the file http_code."""
    path = request.split()[1].decode().removeprefix("/v1/").replace("/", ".")
    file = data / path
    body = file.read_bytes() if file.exists() else b""
    if path == "agent.self":
        with contextlib.suppress(ValueError, RecursionError):
            body = json.dumps(completed(json.loads(body))).encode()
    status = 200 if body else int((data / "http_code").read_text())
    return f"HTTP/1.0 {status} X\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body if status else b""


def answer_engine(data: Path, request: bytes = b"") -> bytes:
    """Return the container engine's list of containers, or what it reports of itself; nothing where it is silent."""
    body = (data / "engine").read_bytes()
    if body and request.split()[1:2] == [b"/info"]:
        body = (data / "info").read_bytes()
    return f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body if body else b""


def reaches_api(data: Path) -> bool:
    """Return whether the container reaches the agent's API."""
    return (data / "inside-http").read_text() != SILENT


@dataclass(frozen=True, slots=True)
class Network:
    """Two processes that hold a namespace each."""

    host: subprocess.Popen[str]
    container: subprocess.Popen[str]

    @property
    def enter(self) -> list[str]:
        """The beginning of a command line that runs in the host's namespace."""
        return [str(shutil.which("nsenter")), f"--net=/proc/{self.host.pid}/ns/net"]

    @contextlib.contextmanager
    def serve(self, data: Path, *, engine: Path) -> Iterator[None]:
        """Answer from the folder of data until the block ends; where it is silent nobody listens."""
        selector = selectors.DefaultSelector()
        places = ((self.host, "53", 53), (self.host, "8600", DNS_PORT), (self.container, "inside-53", 53))
        stop, stopped = os.pipe()
        selector.register(stop, selectors.EVENT_READ, None)
        sockets = []
        try:
            for process, place, port in places:
                if any((data / f"dns-{place}-{kind}").read_text() for kind in ("name", "own")):
                    sockets.append(_open(process, socket.SOCK_DGRAM, port))
                    selector.register(sockets[-1], selectors.EVENT_READ, place)
            at, http_port = (data / "http-at").read_text().split()
            for process in (self.host, self.container) if reaches_api(data) else (self.host,):
                sockets.append(_open(process, socket.SOCK_STREAM, int(http_port), at))
                selector.register(sockets[-1], selectors.EVENT_READ, "http")
            if answer_engine(data):
                engine.parent.mkdir(exist_ok=True)
                sockets.append(socket.socket(socket.AF_UNIX, socket.SOCK_STREAM))
                sockets[-1].bind(str(engine))
                sockets[-1].listen()
                selector.register(sockets[-1], selectors.EVENT_READ, "engine")
            thread = threading.Thread(target=_serve, args=(selector, data))
            thread.start()
            yield
            os.write(stopped, b"x")
            thread.join()
        finally:
            for each in sockets:
                each.close()
            engine.unlink(missing_ok=True)
            os.close(stop)
            os.close(stopped)
            selector.close()


def _open(process: subprocess.Popen[str], kind: socket.SocketKind, port: int, at: str = ADDRESS) -> socket.socket:
    def bind() -> socket.socket:
        link = socket.socket(socket.AF_INET, kind)
        link.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        link.bind((at, port))
        if kind == socket.SOCK_STREAM:
            link.listen()
        return link

    found = netns.inside(f"/proc/{process.pid}/ns/net", bind)
    assert found is not None
    return found


def _serve(selector: selectors.BaseSelector, data: Path) -> None:
    while True:
        for key, _ in selector.select():
            if key.data is None:
                return
            link = cast("socket.socket", key.fileobj)
            if key.data in {"http", "engine"}:
                client, _ = link.accept()
                with client, contextlib.suppress(OSError):
                    request = client.recv(4096)
                    client.sendall((answer_engine if key.data == "engine" else answer_request)(data, request))
            else:
                question, asker = link.recvfrom(4096)
                if answer := answer_name(data, key.data, question):
                    link.sendto(answer, asker)


@contextlib.contextmanager
def make_network() -> Iterator[Network]:
    """Hold both namespaces until the block ends."""
    argv = ["unshare", "--net", "sh", "-c", READY]
    held = [subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) for _ in range(2)]
    try:
        for process in held:
            assert process.stdout
            assert process.stdout.readline() == "ready\n"
        yield Network(*held)
    finally:
        for process in held:
            process.kill()
            process.wait()
            if process.stdout:
                process.stdout.close()
