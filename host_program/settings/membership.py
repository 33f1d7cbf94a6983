"""Know whether `init` or `join` has made this host a member of a cluster, and which settings follow from that.

A membership is one directory, which appears by a single rename. Its settings override the built-in values, and
/etc/default/consul-docker-host overrides them. The names and formats of its files never change.
"""

from __future__ import annotations

import json
import os
import re
from typing import NamedTuple

from host_program.system.files import Prefixed, read_text

DIRECTORY = "/etc/consul-docker-host/cluster"
FORMAT = 1
# Everybody may read these. The record has the role and the datacenter; SERVERS has one address on each line.
RECORD, SERVERS, CA = "member.json", "servers", "ca.pem"
# Marker: this server starts a new cluster, whose tokens do not exist yet.
FORMING = "forming"
PUBLIC = (RECORD, SERVERS, CA, FORMING)
GOSSIP_KEY = "gossip.key"
# Every member has a file NAME.token for each of these policies.
POLICIES = ("agent", "dns", "services", "registrator", "open", "read")
# The token of the level "keys" follows from that of "open". A member lacks it until its cluster has it.
OPEN_TOKEN, KEYS_TOKEN = "open.token", "keys.token"
# Only servers have these. A certificate and its key share a file, so that one rename renews both.
MANAGEMENT_TOKEN, CA_KEY, CERTIFICATE = "management.token", "ca-key.pem", "server.pem"
# The CA of the clients' certificates with its key, until the new cluster has stored it.
CLIENT_CA = "client-ca.pem"
# While a member takes new secrets: the names of the tokens' files, by their former secrets, as JSON.
FORMER_TOKENS = "former-tokens.json"
BACKUP_DIR = "/var/backups/consul-docker-host"
# The line number of a key that the membership sets.
NO_LINE = 0


class Member(NamedTuple):
    """A host's place in its cluster, and the addresses of the other servers as last seen."""

    role: str
    datacenter: str
    servers: tuple[str, ...] = ()
    is_forming: bool = False

    @property
    def is_server(self) -> bool:
        """Whether this host is one of the servers."""
        return self.role == "server"

    @property
    def record(self) -> str:
        """The content of RECORD."""
        return json.dumps({"format": FORMAT, "role": self.role, "datacenter": self.datacenter})


def path(name: str) -> str:
    """Return the path of a file of the membership, without the host's prefix."""
    return f"{DIRECTORY}/{name}"


def read(host: Prefixed) -> Member | None:
    """Return the membership, or None if the host has none; raise ValueError if its record is damaged."""
    if not os.path.isdir(host.path(DIRECTORY)):
        return None
    try:
        record = json.loads(read_text(host.path(path(RECORD))))
        role, datacenter = record["role"], record["datacenter"]
        is_valid = role in {"client", "server"} and re.fullmatch("[a-z0-9_-]+", datacenter)
    except (ValueError, KeyError, TypeError):
        is_valid = False
    if not is_valid:
        example = Member("client", "dc1").record
        raise ValueError(f"is missing or damaged; write {example} into it, with this host's role and datacenter")
    servers = tuple(read_text(host.path(path(SERVERS))).split())
    return Member(role, datacenter, servers, os.path.exists(host.path(path(FORMING))))


def values(member: Member) -> dict[str, str]:
    """Return the keys of the settings that a membership sets."""
    certificate = path(CERTIFICATE) if member.is_server else ""
    return {
        "ROLE": member.role,
        "DATACENTER": member.datacenter,
        "BOOTSTRAP_EXPECT": "",
        "GOSSIP_KEY_FILE": path(GOSSIP_KEY),
        "CA_FILE": path(CA),
        "CERT_FILE": certificate,
        "KEY_FILE": certificate,
        "ACL": "deny",
        # An agent whose token is refused registers nothing for up to half a minute.
        "AGENT_TOKEN_FILE": path(MANAGEMENT_TOKEN if member.is_forming else "agent.token"),
        "DNS_TOKEN_FILE": path("dns.token"),
        "SERVICES_TOKEN_FILE": path("services.token"),
        "REGISTRATOR_TOKEN_FILE": path("registrator.token"),
        "MANAGEMENT_TOKEN_FILE": path(MANAGEMENT_TOKEN) if member.is_server else "",
    }
