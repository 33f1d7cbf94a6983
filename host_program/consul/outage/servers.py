"""Ask the servers for their leader at their RPC port, without the local agent. No request has a token.

A connection begins with a byte for its kind, and a call is two values of MessagePack: handleConn() in
https://github.com/hashicorp/consul/blob/main/agent/consul/rpc.go
"""

from __future__ import annotations

import contextlib
import re
import socket
import ssl
from collections.abc import Iterable
from functools import partial
from typing import IO, NamedTuple

from host_program.consul import api
from host_program.consul.advertise import join_addresses
from host_program.consul.config.effective import Effective
from host_program.consul.quorum import is_listening
from host_program.consul.rendering.autojoin import PROVIDER
from host_program.settings import Host, membership
from host_program.system.http import tls_context, with_port
from host_program.system.output import shorten
from host_program.system.process import timeout_factor
from host_program.system.sockets import is_local
from host_program.system.threads import start_thread

CONNECT_SECONDS = 2.0
# A server without a leader holds a request for 7 s, and logs an error if the caller has gone by then.
ANSWER_SECONDS = 9.0
CALLS, WITH_TLS, WITHOUT_CERTIFICATE = b"\x00", b"\x03", b"\x07"
# Without a certificate, a client may only ask for one. A server forwards that to its leader, which refuses an empty
# request with these words.
SIGN, REFUSED_BY_LEADER = b"AutoEncrypt.Sign", re.compile(b"no PEM-encoded data")
LEADER, ENDS_WITH_ADDRESS = b"Status.Leader", re.compile(rb":[0-9]+\Z")
NO_LEADER = "No cluster leader"
NOT_RPC = "not an RPC answer"
# MessagePack's first bytes. A short map or string adds its length, and a longer string has it in the next bytes.
MAP, ARRAY, STRING, SHORT = 0x80, 0x90, 0xA0, 32
LENGTH_BYTES = {0xD9: 1, 0xDA: 2}


class Access(NamedTuple):
    """How this agent calls a server: the port, the first byte, the files of TLS, and its datacenter."""

    port: int
    kind: bytes
    ca_file: str = ""
    ca_path: str = ""
    cert_file: str = ""
    key_file: str = ""
    datacenter: str = ""


class Reply(NamedTuple):
    """A server's answer. ``unknown`` has its words if they say neither that it has a leader nor that it has none."""

    has_leader: bool = False
    unknown: str = ""


class Survey(NamedTuple):
    """The addresses of the servers that have a leader, and the words of those whose answer is unknown."""

    leading: list[str]
    unknown: dict[str, str]

    @property
    def doubt(self) -> str:
        """The first unknown answer as a sentence; empty if there is none."""
        form = "answers in a form that this package does not know"
        return next((f"{address} {form}: {words}" for address, words in self.unknown.items()), "")


def entries(host: Host, config: Effective) -> list[str]:
    """Return all that the agent's next start joins: addresses, names, and cloud auto-join."""
    known = host.member.servers if host.member else ()
    return list(dict.fromkeys((*known, *join_addresses(host.values["RETRY_JOIN"]), *config.config.texts("retry_join"))))


def survey(host: Host, config: Effective, more: Iterable[str] = ()) -> Survey:
    """Return what the servers answer now; names are resolved again."""
    # Consul itself uses the name in lower case.
    datacenter = host.member.datacenter if host.member else str(config.get("datacenter")).lower()
    access = _access(host, config)._replace(datacenter=datacenter)
    names = dict.fromkeys(split_port(each)[0] for each in (*entries(host, config), *more) if PROVIDER not in each)
    resolved = [start_thread(partial(_resolve, name)) for name in names]
    addresses = dict.fromkeys(address for each in resolved for address in each.result())
    probes = {address: start_thread(partial(probe, access, address)) for address in addresses}
    replies = {address: each.result() for address, each in probes.items()}
    return Survey(
        [address for address, reply in replies.items() if reply.has_leader],
        {address: reply.unknown for address, reply in replies.items() if reply.unknown},
    )


def probe(access: Access, address: str) -> Reply:
    """Ask a server for its leader. One that is unreachable, silent, or not certified by the CA has none."""
    method = SIGN if access.kind == WITHOUT_CERTIFICATE else LEADER
    # Since Consul 1.15, a server refuses to sign for a request without its datacenter.
    call = b"\x82" + _pack(b"ServiceMethod") + _pack(method) + _pack(b"Seq") + b"\x01"
    call += b"\x81" + _pack(b"Datacenter") + _pack(access.datacenter.encode(errors="replace"))
    with contextlib.ExitStack() as stack:
        try:
            files = (access.ca_file, access.ca_path, access.cert_file, access.key_file)
            context = None if access.kind == CALLS else tls_context(*files)
            seconds = CONNECT_SECONDS * timeout_factor()
            link = stack.enter_context(socket.create_connection((address, access.port), seconds))
        except OSError:
            return Reply()
        try:
            link.sendall(access.kind)
            if context:
                link = stack.enter_context(context.wrap_socket(link))
            link.settimeout(ANSWER_SECONDS)
            link.sendall(CALLS + call if access.kind == WITH_TLS else call)
            return _read_reply(stack.enter_context(link.makefile("rb")), method)
        except (socket.timeout, ssl.SSLCertVerificationError):
            return Reply()
        except (OSError, ValueError, RecursionError) as error:
            return Reply(unknown=shorten(str(error)))


def _read_reply(stream: IO[bytes], method: bytes) -> Reply:
    header = _unpack(stream)
    if not isinstance(header, dict) or "Error" not in header:
        raise ValueError(NOT_RPC)
    error, body = header["Error"], _unpack(stream)
    words = str(error or body or "")
    is_address = method == LEADER and not error
    if (ENDS_WITH_ADDRESS if is_address else REFUSED_BY_LEADER).search(words.encode()):
        return Reply(has_leader=True)
    if NO_LEADER in words or (is_address and body == ""):
        return Reply()
    return Reply(unknown=shorten(words) or "an empty answer")


def _pack(text: bytes) -> bytes:
    return (bytes([STRING + len(text)]) if len(text) < SHORT else b"\xda" + len(text).to_bytes(2, "big")) + text


def _unpack(stream: IO[bytes]) -> object:
    """Read a value of the types that the known answers have: https://github.com/msgpack/msgpack/blob/master/spec.md."""

    def read(count: int) -> bytes:
        if len(data := stream.read(count)) < count:
            raise ValueError("the connection was closed")
        return data

    kind = read(1)[0]
    if kind < MAP:
        return kind
    if kind < ARRAY:
        return {str(_unpack(stream)): _unpack(stream) for _ in range(kind - MAP)}
    if STRING <= kind < STRING + SHORT:
        return read(kind - STRING).decode(errors="replace")
    if kind in LENGTH_BYTES:
        return read(int.from_bytes(read(LENGTH_BYTES[kind]), "big")).decode(errors="replace")
    raise ValueError(NOT_RPC)


def accepts_gossip(host: Host, config: Effective, address: str) -> bool:
    """Return whether an agent could join at the address."""
    ports = {split_port(each)[1] for each in entries(host, config) if PROVIDER not in each} - {0}
    return any(is_listening(with_port(address, port)) for port in (config.get("ports.serf_lan"), *ports))


def _access(host: Host, config: Effective) -> Access:
    def tls(key: str) -> object:
        """Return a value of Consul's TLS for RPC, which has three places."""
        values = (config.get(f"{prefix}{key}") for prefix in ("tls.internal_rpc.", "tls.defaults.", ""))
        return next((each for each in values if each is not None), "")

    port = config.config.number("ports.server", 8300)
    if host.member:
        return Access(port, WITHOUT_CERTIFICATE, host.path(membership.path(membership.CA)))
    files = [str(tls(key)) for key in ("ca_file", "ca_path", "cert_file", "key_file")]
    if config.get("auto_encrypt.tls"):
        return Access(port, WITHOUT_CERTIFICATE, *files[:2])
    return (
        Access(port, WITH_TLS, *files)
        if tls("verify_outgoing") or tls("verify_server_hostname")
        else Access(port, CALLS)
    )


def split_port(entry: str) -> tuple[str, int]:
    """Return the name or address of an entry, and its port of gossip; 0 without one."""
    found = re.fullmatch(r"(\[.*\]|[^:]*):([0-9]+)", entry)
    return (found[1].strip("[]"), int(found[2])) if found else (entry.strip("[]"), 0)


def _resolve(name: str) -> list[str]:
    try:
        return [str(each[4][0]) for each in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
    except (OSError, ValueError):
        return []


def find_leading(host: Host, config: Effective) -> list[str]:
    """Return the addresses of the Raft peers and configured servers that have a leader now.

    A server that is cut off has none, although its cluster may work.
    """
    # Below a prefix, the addresses are those of another host's network.
    if host.root:
        return []
    addresses = [split_port(str(each))[0] for each in api.ask(host, "status/peers").entries]
    return survey(host, config, [each for each in addresses if not is_local(each)]).leading
