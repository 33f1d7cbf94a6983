"""Give a cluster and its members the token of the level "keys", which those of earlier releases lack.

Its secret follows from that of "open" (acl.keys_secret), so no join token, backup or rotation has to carry it. A member
stores the token only when the cluster accepts it.
"""

from __future__ import annotations

from host_program.cluster import acl, manage, rotation_record, store
from host_program.consul import api
from host_program.settings import Host, former, membership
from host_program.system import changes
from host_program.system.files import read_text


def refresh(host: Host) -> bool:
    """Let a server create the token, and any member store it; return whether the member's file has changed."""
    wanted = acl.keys_secret(store.read(host, membership.OPEN_TOKEN))
    if host.member and host.member.is_server:
        _maintain(host, wanted)
    if read_text(host.path(membership.path(membership.KEYS_TOKEN))).strip() == wanted:
        return False
    if not api.ask(host, "acl/token/self", token=wanted).is_ok:
        return False
    # With the file, nothing else shows that this host's containers may register themselves.
    return changes.execute(former.record(host)) and store.replace(host, membership.KEYS_TOKEN, f"{wanted}\n")


def _maintain(host: Host, wanted: str) -> None:
    """Create the token, and delete former ones, which a rotation on a server of an earlier release leaves valid."""
    listed = manage.ask(host, "acl/tokens")
    if not listed.is_ok:
        return
    if all(each["SecretID"] != wanted for each in listed.value):
        acl.create_keys_token(host)
    others = [each for each in listed.value if each["Description"] == acl.KEYS and each["SecretID"] != wanted]
    # A rotation is recorded before its tokens exist, so the record is read after the list.
    if others and rotation_record.read(host) is None:
        for each in others:
            manage.call(host, "DELETE", f"acl/token/{each['AccessorID']}")
