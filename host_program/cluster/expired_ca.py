"""Extend the CA of a backup if it has expired since, because Consul signs no certificate with an expired one."""

from __future__ import annotations

import time

from host_program.cluster import pki
from host_program.consul import admin_agent
from host_program.settings import Host
from host_program.system import certificates
from host_program.system.files import write_private
from host_program.system.output import Failure, shorten
from host_program.system.process import run


def extend_if_expired(host: Host, ca: str, ca_key: str) -> str:
    """Return a certificate of this CA that has not expired. Members accept it in place of theirs: it has their key."""
    try:
        (validity, *_) = certificates.read_pem(ca)
    except ValueError:
        raise Failure("the backup's CA is no certificate, and nothing is changed; use another backup") from None
    if time.time() < validity.end:
        return ca
    with admin_agent.own_directory(host) as directory:
        write_private(f"{directory}/ca.key", ca_key.encode(), group=-1, mode=0o600)
        done = run("openssl", "x509", "-signkey", f"{directory}/ca.key", "-days", str(pki.CA_DAYS), text=ca, seconds=30)
    if not done.is_ok:
        raise Failure(
            f"the backup's CA has expired and cannot be extended ({shorten(done.err)}), and nothing is changed;"
            " install openssl, and restore again"
        )
    return done.out
