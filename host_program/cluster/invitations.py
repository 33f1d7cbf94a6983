"""Issue, list and revoke join tokens. Each has an ACL token of its own, which no host keeps after it has joined."""

from __future__ import annotations

import re
from datetime import datetime
from typing import Any, NamedTuple

from host_program.cluster import acl, manage, peers, store
from host_program.cluster.join_token import JoinToken
from host_program.consul import secret_files
from host_program.settings import Host, membership
from host_program.system.output import PROGRAM, Failure

DESCRIPTIONS = {f"{PROGRAM}: join as a {role}": role for role in ("client", "server")}
ID_LENGTH = 8


class Issued(NamedTuple):
    """A valid join token without its secret: the AccessorID, the role, and when it was made and expires (0: never)."""

    accessor: str
    role: str
    created: int
    expires: int

    @property
    def id(self) -> str:
        """The short name by which people revoke it."""
        return self.accessor[:ID_LENGTH]


def issue(host: Host, role: str, seconds: int) -> JoinToken:
    """Create a join token that expires after ``seconds`` (0: never)."""
    is_server = role == "server"
    rotation = acl.read_rotation(host)
    if rotation and not rotation.is_open:
        raise Failure(f"a rotation of the secrets has only begun; unless it still runs, repeat it: {PROGRAM} rotate")
    new = rotation.files if rotation else {}
    acl.publish(host, for_servers=is_server, new=new)
    request = {
        "Description": next(text for text, each in DESCRIPTIONS.items() if each == role),
        "Policies": [{"Name": "global-management"} if is_server else acl.policy(host, "join")],
        **({"ExpirationTTL": f"{seconds}s"} if seconds else {}),
    }
    servers, ca = peers.addresses(host), store.read(host, membership.CA)
    gossip_key = new.get(membership.GOSSIP_KEY, "").strip() or secret_files.read_word(host, "GOSSIP_KEY_FILE")
    created = manage.call(host, "PUT", "acl/token", request)
    where = (host.values["DATACENTER"], host.built_in.domain, host.built_in.cluster_ports, servers)
    return JoinToken(role, *where, ca, gossip_key, created["SecretID"], _issued(created).expires)


def valid(host: Host) -> list[Issued]:
    """Return the join tokens that have neither expired nor been revoked, the oldest first."""
    found = (_issued(each) for each in manage.call(host, "GET", "acl/tokens") if each["Description"] in DESCRIPTIONS)
    return sorted(found, key=lambda each: each.created)


def revoke(host: Host, name: str) -> Issued:
    """Delete the ACL token of the join token with this ID, and return what it was."""
    found = [each for each in valid(host) if name.lower() in {each.id, each.accessor}]
    if not found:
        # The name is not shown, because it may be the token itself.
        raise Failure(f"no valid join token has this ID; see {PROGRAM} token --list")
    manage.call(host, "DELETE", f"acl/token/{found[0].accessor}")
    return found[0]


def retire(host: Host) -> int:
    """Take the rights of all join tokens, and return their number. They stay, so that `join` can name the cause."""
    tokens = [each for each in manage.call(host, "GET", "acl/tokens") if each["Description"] in DESCRIPTIONS]
    for token in tokens:
        acl.remove_rights(host, token)
    return len(tokens)


def _issued(token: dict[str, Any]) -> Issued:
    times = (_seconds(token.get(key)) for key in ("CreateTime", "ExpirationTime"))
    return Issued(token["AccessorID"], DESCRIPTIONS[token["Description"]], *times)


def _seconds(text: str | None) -> int:
    """Return a time of RFC 3339 in seconds since the epoch; 0 if there is none."""
    if not text:
        return 0
    return int(datetime.strptime(re.sub(r"\.\d+", "", text), "%Y-%m-%dT%H:%M:%S%z").timestamp())
