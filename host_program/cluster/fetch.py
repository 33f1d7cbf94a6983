"""Fetch a cluster's secrets with a join token, through a temporary agent: a refusal leaves the host unchanged."""

from __future__ import annotations

import contextlib
import json
import os
import re
import socket
import ssl
import time
from collections.abc import Iterator
from functools import partial
from typing import Any, NamedTuple

from host_program.cluster import acl, preconditions
from host_program.cluster.join_token import JoinToken, shown_time
from host_program.consul import admin_agent, advertise, api
from host_program.consul.api import ALIVE
from host_program.consul.rendering import render
from host_program.settings import SET, Host, membership
from host_program.system import certificates
from host_program.system.files import read_text, write_private
from host_program.system.http import with_port
from host_program.system.output import PROGRAM, Failure, shorten
from host_program.system.process import timeout_factor, wait_until
from host_program.system.threads import start_thread

# The policy of a client's join token may register nodes of this name alone.
NODE_PREFIX = f"{PROGRAM}-join-"
SECONDS = 30
# Consul dates the certificate of a client a minute back.
BACKDATED = 60
# A new server dates its certificate by its own clock, and the others refuse it until then.
SKEW_LIMIT = 60
# Consul's own words for a token that does not exist, in its API and its log.
NO_SUCH_TOKEN = "ACL not found"  # noqa: S105
# And those for a token without rights, and for another gossip key.
ROTATED = re.compile("AutoEncrypt.*Permission denied|[Nn]o installed keys could decrypt")
PROBE_SECONDS = 3.0
# The first byte of a connection to a server's RPC port by a client that has no certificate yet.
WITHOUT_CERTIFICATE = b"\x07"
# OpenSSL's X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED.
TOO_EARLY, TOO_LATE = 9, 10
# A new certificate is valid from this second on, and clocks differ a little.
EARLY_SECONDS = 10
SET_CLOCK = "set the clock of the host on which it is wrong: timedatectl set-ntp true"


@contextlib.contextmanager
def fetched(host: Host, token: JoinToken) -> Iterator[dict[str, str]]:
    """Give the files of the membership that the cluster has, by name. The agent leaves while the block runs."""
    servers, source = _reachable(host, token)
    began = time.time()
    with admin_agent.own_directory(host) as parent:
        # The agent of a killed run may still be leaving. It keeps its container's name, and then deletes its sockets.
        directory = f"{parent}/join-{os.urandom(4).hex()}"
        os.mkdir(directory)
        write_private(f"{directory}/ca.pem", token.ca.encode(), group=-1, mode=0o600)
        with admin_agent.started(host, directory, _configuration(token, directory, servers, source)) as agent:
            _wait(host, token, agent)
            _require_clock(f"{directory}/https.sock", began)
            if not host.member:
                _require_name(host, api.ask(host, "agent/members", token=token.secret, at=agent.socket))
            files = read_files(host, token, agent.socket)
            agent.terminate()
            yield files
            # A second signal would end it before it has left.
            wait_until(lambda: agent.poll() is not None, 10)


def _reachable(host: Host, token: JoinToken) -> tuple[list[str], str]:
    """Return where to join, and this host's address there. RETRY_JOIN finds servers that are newer than the token."""
    entries = advertise.join_addresses(host.values["RETRY_JOIN"])
    plain = [each for each in entries if " " not in each and "provider=" not in each and each.count(":") != 1]
    probes = _probe_all(token, list(dict.fromkeys((*token.servers, *plain))))
    good = [each for each in probes if each.source]
    if good:
        return [each.server for each in good], advertise.required(host) or good[0].source
    others = [each for each in entries if each not in plain]
    if not others or any(each.code for each in probes):
        raise _explain_probes(token, probes)
    return others, advertise.required(host) or advertise.Network(host).default_address


def _configuration(token: JoinToken, directory: str, servers: list[str], source: str) -> dict[str, Any]:
    server_port, gossip_port, _ = token.ports.split()
    document = admin_agent.isolated(directory, admin_agent.free_port(source))
    document["ports"].update(server=int(server_port), https=8501, grpc_tls=-1)
    document["addresses"]["https"] = f"unix://{directory}/https.sock"
    tls = render.tls_settings(directory, ["CA_FILE"])["tls"]
    # Without a port, an agent looks for others at its own.
    join = [each if " " in each or each.count(":") == 1 else with_port(each, gossip_port) for each in servers]
    return {
        **document,
        **admin_agent.TEMPORARY,
        "node_name": f"{NODE_PREFIX}{os.urandom(4).hex()}",
        "datacenter": token.datacenter,
        "domain": token.domain,
        "bind_addr": source,
        "encrypt": token.gossip_key,
        "tls": {**tls, "https": {"verify_incoming": False}},
        "auto_encrypt": {"tls": True},
        "acl": {"enabled": True, "default_policy": "deny", "tokens": {"agent": token.secret}},
        "retry_join": join,
    }


def _wait(host: Host, token: JoinToken, agent: admin_agent.TemporaryAgent) -> None:
    """Wait until the agent reaches the servers; raise Failure with the reason. It has no API before its certificate."""
    at, log = agent.socket, agent.log

    def is_connected() -> bool:
        return os.path.exists(at) and api.ask(host, "acl/token/self", token=token.secret, at=at).is_ok

    def is_refused() -> bool:
        text = read_text(log)
        return NO_SUCH_TOKEN in text or ROTATED.search(text) is not None or agent.poll() is not None

    wait_until(lambda: is_connected() or is_refused(), SECONDS)
    if is_connected():
        return
    lines = read_text(log).splitlines()
    if any(map(ROTATED.search, lines)):
        raise Failure(token.before_rotation)
    if any(NO_SUCH_TOKEN in line for line in lines):
        if 0 < token.expires <= time.time():
            raise Failure(f"the join token expired at {shown_time(token.expires)}; {token.new_one}")
        raise Failure(f"the join token was revoked; {token.new_one}")
    complaints = [line.partition("] ")[2] or line for line in lines if "rror" in line]
    reason = shorten(complaints[-1] if complaints else "they are silent")
    ports = f"TCP and UDP {token.ports.split()[1]} must be open"
    raise Failure(f"the servers do not let this host in: {reason}; they need a leader, and {ports}")


def _require_clock(path: str, began: float) -> None:
    """Compare this host's clock with the servers', which have dated the agent's certificate since ``began``."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.socket(socket.AF_UNIX) as plain:
        plain.settimeout(SECONDS)
        plain.connect(path)
        with context.wrap_socket(plain) as secure:
            theirs = certificates.read_der(secure.getpeercert(binary_form=True) or b"").begin + BACKDATED
    if not began - SKEW_LIMIT <= theirs <= time.time() + SKEW_LIMIT:
        clocks = f"this host's clock says {shown_time()}, and the servers' {shown_time(theirs)}"
        raise Failure(f"{clocks}; {SET_CLOCK}")


def _require_name(host: Host, members: api.Answer) -> None:
    name = preconditions.node_name(host)
    for each in api.require(members).entries:
        if each["Name"].lower() == name.lower() and each["Status"] == ALIVE:
            remedy = f"choose one: {SET} NODE_NAME=NAME"
            raise Failure(f"the member at {each['Addr']} has this host's name, {name}; {remedy}")


def read_files(host: Host, token: JoinToken, at: str | None = None) -> dict[str, str]:
    """Return the files that a token may read, from the agent at a socket, or else from this host's."""

    def ask(path: str, secret: str = token.secret) -> api.Answer:
        answer = api.ask(host, path, token=secret, at=at, seconds=SECONDS)
        if not answer.status or answer.status >= api.FAILING:
            raise Failure("the servers have stopped answering; they may be overloaded, so repeat the command")
        return answer

    try:
        tokens = ask(f"kv/{acl.MEMBER_SECRETS}?raw").value
        files = {name: tokens[name] for name in acl.MEMBER_FILES}
        if token.role == "server":
            secrets = json.loads(acl.find_query(ask("query").value, acl.SERVER_SECRETS)["Token"])
            files.update({name: secrets[name] for name in acl.SERVER_FILES})
    except (KeyError, TypeError, ValueError):
        raise Failure(f"the cluster no longer has the secrets for this token; {token.new_one}") from None
    keys = acl.keys_secret(files[membership.OPEN_TOKEN])
    if ask("acl/token/self", keys).is_ok:
        files[membership.KEYS_TOKEN] = f"{keys}\n"
    return files


class Probe(NamedTuple):
    """A server, this host's address toward it, and why it is of no use; ``code`` is OpenSSL's, if it has answered."""

    server: str
    source: str = ""
    fault: str = ""
    code: int = 0


def _probe_all(token: JoinToken, servers: list[str]) -> list[Probe]:
    """Find out which servers answer with a certificate of the token's CA, before any secret is sent to them."""
    probes: list[Probe] = []

    def is_decided() -> bool:
        futures = [start_thread(partial(_probe, token, server)) for server in servers]
        probes[:] = (future.result() for future in futures)
        return any(each.source for each in probes) or all(each.code != TOO_EARLY for each in probes)

    wait_until(is_decided, EARLY_SECONDS, 1)
    return probes


def _explain_probes(token: JoinToken, probes: list[Probe]) -> Failure:
    """Return why none of the servers is of use."""
    for each in probes:
        if each.code in {TOO_EARLY, TOO_LATE}:
            verdict = "is not valid yet" if each.code == TOO_EARLY else "has expired"
            return Failure(
                f"by this host's clock, {shown_time()}, the certificate of {each.server} {verdict}; {SET_CLOCK}"
            )
    for each in probes:
        if each.code:
            return Failure(f"the server at {each.server} belongs to another cluster than this token; {token.new_one}")
    server, gossip, _ = token.ports.split()
    faults = ", ".join(f"{each.server}: {each.fault}" for each in probes)
    return Failure(
        f"no server answers ({faults}); start one, or open TCP {server}, and TCP and UDP {gossip}, to it;"
        f" if the servers were replaced, {token.new_one}; or name them here, and repeat: {SET} RETRY_JOIN=ADDRESSES"
    )


def _probe(token: JoinToken, server: str) -> Probe:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=token.ca)
    try:
        with socket.create_connection((server, int(token.ports.split()[0])), PROBE_SECONDS * timeout_factor()) as plain:
            plain.sendall(WITHOUT_CERTIFICATE)
            with context.wrap_socket(plain, server_hostname=f"server.{token.datacenter}.{token.domain}") as secure:
                return Probe(server, secure.getsockname()[0])
    except ssl.SSLCertVerificationError as error:
        return Probe(server, fault=error.verify_message, code=error.verify_code)
    except (ssl.SSLError, ConnectionResetError):
        # It listens, but has no TLS or gives no certificates to clients.
        return Probe(server, fault="no TLS", code=-1)
    except OSError as error:
        return Probe(server, fault=shorten(error.strerror or "timed out"))
