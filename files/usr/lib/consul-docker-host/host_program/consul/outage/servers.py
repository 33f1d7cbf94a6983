"""Ask the servers for their leader at their RPC port, without the local agent. No request has a token.

A connection begins with a byte for its kind, and a call is two values of MessagePack: handleConn() in
https://github.com/hashicorp/consul/blob/main/agent/consul/rpc.go
"""

from __future__ import annotations

import contextlib
import re
import socket
from collections.abc import Iterable
from functools import partial
from typing import NamedTuple

from host_program.consul.advertise import join_addresses
from host_program.consul.config.effective import Effective
from host_program.consul.quorum import is_listening
from host_program.consul.rendering.autojoin import PROVIDER
from host_program.settings import Host, membership
from host_program.system.http import tls_context, with_port
from host_program.system.process import timeout_factor
from host_program.system.threads import Future

CONNECT_SECONDS = 2.0
# A server without a leader holds a request for 7 s, and logs an error if the caller has gone by then.
ANSWER_SECONDS = 9.0
CALLS, WITH_TLS, WITHOUT_CERTIFICATE = b"\x00", b"\x03", b"\x07"
# Without a certificate, a client may only ask for one. A server forwards that to its leader, which refuses an empty
# request with these words.
SIGN, REFUSED_BY_LEADER = b"AutoEncrypt.Sign", re.compile(b"no PEM-encoded data")
LEADER, ENDS_WITH_ADDRESS = b"Status.Leader", re.compile(rb":[0-9]+\Z")


class Access(NamedTuple):
    """How this agent calls a server: the port, the first byte, and the files of TLS."""

    port: int
    kind: bytes
    ca_file: str = ""
    ca_path: str = ""
    cert_file: str = ""
    key_file: str = ""


def entries(host: Host, config: Effective) -> list[str]:
    """Return all that the agent's next start joins: addresses, names, and cloud auto-join."""
    known = host.member.servers if host.member else ()
    return list(dict.fromkeys((*known, *join_addresses(host.values["RETRY_JOIN"]), *config.config.texts("retry_join"))))


def with_leader(host: Host, config: Effective, more: Iterable[str] = ()) -> list[str]:
    """Return the addresses of the servers that answer now and have a leader; names are resolved again."""
    access = _access(host, config)
    names = dict.fromkeys(split_port(each)[0] for each in (*entries(host, config), *more) if PROVIDER not in each)
    resolved = [Future(partial(_resolve, name)) for name in names]
    addresses = dict.fromkeys(address for each in resolved for address in each.get())
    probes = {address: Future(partial(has_leader, access, address)) for address in addresses}
    return [address for address, probe in probes.items() if probe.get()]


def has_leader(access: Access, address: str) -> bool:
    """Return whether a server answers, with a certificate of the CA if there is one, and has a leader."""
    method, expected = (SIGN, REFUSED_BY_LEADER) if access.kind == WITHOUT_CERTIFICATE else (LEADER, ENDS_WITH_ADDRESS)
    # {"ServiceMethod": method, "Seq": 1}, and {} for the arguments.
    call = b"\x82\xadServiceMethod" + bytes([0xA0 + len(method)]) + method + b"\xa3Seq\x01\x80"
    with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
        link = stack.enter_context(socket.create_connection((address, access.port), CONNECT_SECONDS * timeout_factor()))
        link.sendall(access.kind)
        if access.kind != CALLS:
            context = tls_context(access.ca_file, access.ca_path, access.cert_file, access.key_file)
            link = stack.enter_context(context.wrap_socket(link))
        link.settimeout(ANSWER_SECONDS)
        link.sendall(CALLS + call if access.kind == WITH_TLS else call)
        return expected.search(link.recv(4096)) is not None
    return False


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
