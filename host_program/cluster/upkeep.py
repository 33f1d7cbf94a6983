"""The command of consul-docker-host-upkeep.service.

A member's timer starts it to renew a server's certificate and policies, to fetch the token of the level "keys", and to
note the servers. The watch starts it to bring any client back after an outage.
"""

from __future__ import annotations

import time

from host_program import state
from host_program.cluster import acl, activate, manage, peers, pki, reconnect, store
from host_program.consul import api, secret_files
from host_program.consul.restarting import restart
from host_program.consul.secret_files import CERTIFICATES
from host_program.settings import Host, former, membership
from host_program.system import certificates, changes, systemd
from host_program.system.files import read_bytes, read_text
from host_program.system.output import say

# That leaves two months to notice a renewal that fails, before `check` warns.
RENEW_SECONDS = 90 * 24 * 3600


def main(host: Host, arguments: list[str]) -> int:
    """Do what is due."""
    del arguments
    reconnect.run(host)
    code = _maintain_membership(host)
    if not code:
        systemd.report_ready()
    return code


def _maintain_membership(host: Host) -> int:
    with store.exclusive(host, "upkeep") as current:
        if current.member is None or current.member.is_forming:
            return 0
        if current.member.is_server:
            if is_due(current):
                renew(current)
            acl.update_policies(current)
        has_new_token = refresh_keys_token(current)
        # A rendering would also put an administrator's unfinished edits into effect, so there is none without need.
        # The files are compared, because the last run may have been killed after its renewal.
        if peers.refresh(current) or has_new_token or _is_unrendered(current):
            return 0 if activate.reload_consul(current) else 1
        return 0 if changes.execute(restart.reload_if_stale(current)) else 1


def _is_unrendered(host: Host) -> bool:
    """Return whether Consul's copy of the server's certificate is another one."""
    if host.values["CERT_FILE"] != membership.path(membership.CERTIFICATE):
        return False
    copy = read_bytes(host.path(f"{state.CONSUL_TLS}/{CERTIFICATES['CERT_FILE']}"))
    return copy != secret_files.read_secret(host, "CERT_FILE")


def is_due(host: Host) -> bool:
    """Return whether the server's certificate is unusable, or expires soon."""
    try:
        (begin, end), *_ = certificates.read_pem(read_text(host.path(membership.path(membership.CERTIFICATE))))
    except ValueError:
        return True
    # It may have been made while the clock was ahead.
    return not begin <= time.time() < end - RENEW_SECONDS


def renew(host: Host) -> None:
    """Give the server a new certificate and key."""
    ca, ca_key = store.read(host, membership.CA), store.read(host, membership.CA_KEY)
    store.replace(host, membership.CERTIFICATE, pki.server_certificate(host, host.values["DATACENTER"], ca, ca_key))
    say("the server's certificate is renewed")


def refresh_keys_token(host: Host) -> bool:
    """Let a server create the token of the level "keys", and any member store it; return whether its file has changed.

    Clusters of earlier releases lack it. Its secret follows from that of "open", so no join token, backup or rotation
    has to carry it. A member stores the token only when the cluster accepts it.
    """
    wanted = acl.keys_secret(store.read(host, membership.OPEN_TOKEN))
    if host.member and host.member.is_server:
        _maintain_keys_token(host, wanted)
    if store.read_word(host, membership.KEYS_TOKEN) == wanted:
        return False
    if not api.ask(host, "acl/token/self", token=wanted).is_ok:
        return False
    # With the file, nothing else shows that this host's containers may register themselves.
    return changes.execute(former.record(host)) and store.replace(host, membership.KEYS_TOKEN, f"{wanted}\n")


def _maintain_keys_token(host: Host, wanted: str) -> None:
    """Create the token, and delete former ones, which a rotation on a server of an earlier release leaves valid."""
    listed = manage.ask(host, "acl/tokens")
    if not listed.is_ok:
        return
    if all(each["SecretID"] != wanted for each in listed.value):
        acl.create_keys_token(host)
    others = [each for each in listed.value if each["Description"] == acl.KEYS and each["SecretID"] != wanted]
    # A rotation is recorded before its tokens exist, so the record is read after the list.
    if others and acl.read_rotation(host) is None:
        for each in others:
            manage.call(host, "DELETE", f"acl/token/{each['AccessorID']}")
