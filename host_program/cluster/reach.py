"""Find out which of a token's servers answer with a certificate of its CA, before anything is changed or sent."""

from __future__ import annotations

import socket
import ssl
import time
from functools import partial
from typing import NamedTuple

from host_program.cluster.join_token import JoinToken
from host_program.settings import SET
from host_program.system.output import Failure, shorten
from host_program.system.process import timeout_factor
from host_program.system.threads import start_thread

SECONDS = 3.0
# The first byte of a connection to a server's RPC port by a client that has no certificate yet.
WITHOUT_CERTIFICATE = b"\x07"
# OpenSSL's X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED.
TOO_EARLY, TOO_LATE = 9, 10
# A new certificate is valid from this second on, and clocks differ a little.
EARLY_SECONDS = 10
SET_CLOCK = "set the clock of the host on which it is wrong: timedatectl set-ntp true"


class Probe(NamedTuple):
    """A server, this host's address toward it, and why it is of no use; ``code`` is OpenSSL's, if it has answered."""

    server: str
    source: str = ""
    fault: str = ""
    code: int = 0


def probe_all(token: JoinToken, servers: list[str]) -> list[Probe]:
    """Return what each server answers, asking all at once."""
    end = time.monotonic() + EARLY_SECONDS
    while True:
        futures = [start_thread(partial(_probe, token, server)) for server in servers]
        probes = [future.result() for future in futures]
        if all(each.code != TOO_EARLY for each in probes) or any(each.source for each in probes):
            return probes
        if time.monotonic() >= end:
            return probes
        time.sleep(1)


def failure(token: JoinToken, probes: list[Probe]) -> Failure:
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


def shown_time(seconds: float | None = None) -> str:
    """Return a time, by default the present one, for a message."""
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seconds))


def _probe(token: JoinToken, server: str) -> Probe:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=token.ca)
    try:
        with socket.create_connection((server, int(token.ports.split()[0])), SECONDS * timeout_factor()) as plain:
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
