"""Decide the settings of Consul that only a host of `init` or `join` has (settings/membership.py).

Clients get their certificates from the servers, and requests without a token get the token of the level of access.
https://developer.hashicorp.com/consul/docs/secure/encryption/tls/enable/new/builtin
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any, NamedTuple

from host_program.consul import access
from host_program.consul.config.agent_config import ABOVE, BELOW
from host_program.consul.secret_files import KEPT, MANAGEMENT
from host_program.settings import Host, membership, secrets
from host_program.settings.membership import Member
from host_program.system.files import read_bytes, read_text

Document = dict[str, Any]

MEMBER = f"{BELOW}/member.json"
# What only a start of Consul needs, so that a change causes no restart (restarts.py).
TRANSIENT = f"{BELOW}/transient.json"
DEFAULT_TOKEN, MANAGEMENT_TOKEN = f"{ABOVE}/token-default.json", f"{ABOVE}/token-management.json"
# The node's metadata says which secrets it uses, so that a rotation knows when the old ones can be retired.
SECRETS = f"{ABOVE}/token-id.json"
SECRETS_META, CHANGING = "docker-host-secrets", "changing"
# No client has a token with more rights than those of "open".
POLICIES = {
    access.FULL: "open",
    access.OPEN: "open",
    access.KEYS: "keys",
    access.READ: "read",
    access.NAMES_ONLY: "dns",
}
PATHS = (MEMBER, TRANSIENT, DEFAULT_TOKEN, MANAGEMENT_TOKEN, SECRETS)
KEY_BEGINS = "-----BEGIN EC PRIVATE KEY-----"


class Documents(NamedTuple):
    """The documents by path (None: there is no such file), and the lines that report why one is left out."""

    by_path: dict[str, Document | None]
    problems: tuple[str, ...] = ()


def record_problem(host: Host) -> str:
    """Return what is wrong with the membership's record, without which role and datacenter are unknown; else empty."""
    return next((str(each) for each in host.problems if each.place == membership.path(membership.RECORD)), "")


def observe(host: Host, words: Mapping[str, str]) -> Documents:
    """Read the membership's further secrets, and return its documents; ``words`` are the usable tokens by key."""
    documents: dict[str, Document | None] = dict.fromkeys(PATHS)
    if host.member is None:
        return Documents(documents)
    is_changing = os.path.exists(host.path(membership.path(membership.FORMER_TOKENS)))
    in_use = CHANGING if is_changing else secrets_id(read_text(host.path(membership.path("agent.token"))))
    documents[SECRETS] = {"node_meta": {SECRETS_META: in_use}}
    documents[MEMBER] = _of_role(host.member)
    documents[TRANSIENT] = _bootstrap(host) if host.member.is_forming else _servers(host.member)
    if host.member.is_server and MANAGEMENT in words:
        documents[MANAGEMENT_TOKEN] = _token("initial_management", words[MANAGEMENT])
    path = membership.path(f"{_policy(host)}.token")
    try:
        token = secrets.normalise("token-file", read_bytes(host.path(path)) or b"").decode()
    except ValueError:
        del documents[DEFAULT_TOKEN]
        return Documents(documents, (f"{path}: is missing or damaged; copy it from another host; {KEPT}",))
    return Documents({**documents, DEFAULT_TOKEN: _token("default", token)})


def _policy(host: Host) -> str:
    """Return the policy of requests without a token; while the level's token is missing, one with fewer rights."""
    level = access.level(host)
    return POLICIES[access.READ if level == access.KEYS and not access.has_keys_token(host) else level]


def secrets_id(agent_token: str) -> str:
    """Return the public ID of a set of secrets."""
    import hashlib  # noqa: PLC0415 - only members need it

    return hashlib.sha256(agent_token.strip().encode()).hexdigest()[:12]


def _token(purpose: str, token: str) -> Document:
    return {"acl": {"tokens": {purpose: token}}}


def _of_role(member: Member) -> Document:
    if not member.is_server:
        return {"auto_encrypt": {"tls": True}}
    return {
        "auto_encrypt": {"allow_tls": True},
        # Otherwise autopilot removes one of three servers whose restart takes ten seconds.
        "autopilot": {"min_quorum": 3},
        # The default of 5 suits small machines for development; an election then takes ten seconds.
        "performance": {"raft_multiplier": 1},
    }


def _servers(member: Member) -> Document:
    return {"retry_join": list(member.servers)} if member.servers else {}


def _bootstrap(host: Host) -> Document:
    """Return what starts a new cluster. Later starts lack it, so that a server without its data joins the others."""
    ca, client_ca = (read_text(host.path(membership.path(name))) for name in (membership.CA, membership.CLIENT_CA))
    certificate, begins, key = client_ca.partition(KEY_BEGINS)
    ca_config = {"root_cert": certificate, "private_key": begins + key, "cluster_id": cluster_id(ca)}
    return {"bootstrap": True, **({"connect": {"ca_config": ca_config}} if key else {})}


def cluster_id(ca: str) -> str:
    """Return the UUID of the cluster with this CA certificate."""
    import uuid  # noqa: PLC0415 - most starts of Consul do not need it

    return str(uuid.uuid5(uuid.NAMESPACE_X500, "".join(ca.split())))
