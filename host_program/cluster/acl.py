"""Keep a cluster's secrets in Consul: policies, tokens, what a joining host fetches, and the state of a rotation.

Each step can be repeated, on any server.
"""

from __future__ import annotations

import hashlib
import json
import uuid
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from host_program.cluster import manage, store
from host_program.consul import api
from host_program.consul.access import CLOSING
from host_program.settings import Host, membership
from host_program.system.files import read_text
from host_program.system.http import NOT_FOUND
from host_program.system.output import PROGRAM, say, shorten

POLICY_FILES = f"/usr/share/{PROGRAM}/policies"
# The key with the tokens that every member has. The policies of containers deny its prefix.
MEMBER_SECRETS = f"{PROGRAM}/join"
# The prepared query whose "Token" has the secrets of servers. Consul shows that field only to a management token,
# whereas any policy with `key_prefix ""` would read a key.
SERVER_SECRETS = f"{PROGRAM}-servers"
MEMBER_FILES = tuple(f"{name}.token" for name in membership.POLICIES)
TOKEN_FILES = (*MEMBER_FILES, membership.MANAGEMENT_TOKEN)
SERVER_FILES = (membership.MANAGEMENT_TOKEN, membership.CA_KEY)
# The descriptions of a server's management token: ours, and Consul's for the one in its configuration.
MANAGEMENT = (f"{PROGRAM}: management", "Initial Management Token")
KEYS = f"{PROGRAM}: keys"
RETIRED = f"{PROGRAM}: retired by a rotation"
RIGHTS = ("Policies", "Roles", "ServiceIdentities", "NodeIdentities", "TemplatedPolicies")
# For each policy whose file has changed: the SHA-256 of each released form of it, and what the change allows.
FORMER_RULES = {
    "agent": (
        {"cc8d393acd6236dd7c7ccba26584794750b5ee557409c6f2bd0a638037d331d7"},
        "it now has operator:read, which Consul 2.1 needs for its feature gates",
    ),
    "registrator": (
        {"2d6d353b6feccf72011521c97b926153d9ed9bf821a057aee3682e94fdace053"},
        "it now has the key in which hosts learn that a deploy has replaced them",
    ),
    "services": (
        {"9a6beeb39ba2fe85d196cbadcc0e0e63562eaa64d0dff755458d997f6e4e29bc"},
        "it now has node:write, which a host's own checks in /etc/consul.d need",
    ),
}
ROTATION = f"{PROGRAM}-rotation"
# The tokens of requests without a token that have rights to keys and sessions.
LEVELS = ("read", "keys", "open")
# Each of them has these policies too. They hold if a level's own policy is edited, and earlier releases keep them.
DENYING = (*CLOSING, "deny-locks")
KEPT_OPEN = "# No rule: this prefix was in use before the upgrade, so it stays open to requests without a token.\n"


def policy(host: Host, name: str) -> dict[str, str]:
    """Create a policy from its file unless it exists, as an administrator may have changed it; return a link to it."""
    link = {"Name": f"{PROGRAM}-{name}"}
    if not manage.ask(host, f"acl/policy/name/{link['Name']}").is_ok:
        is_in_use = name in CLOSING and _has_keys(host, CLOSING[name])
        write_policy(host, name, KEPT_OPEN if is_in_use else _rules(host, name))
    return link


def _has_keys(host: Host, prefix: str) -> bool:
    """Return whether a prefix has keys; Consul does not record whether their program sends a token."""
    listed = manage.ask(host, f"kv/{prefix}?keys&separator=/")
    return listed.status != NOT_FOUND and bool(api.require(listed, is_ok=True).entries)


def read_policy(host: Host, name: str) -> str:
    """Return the rules that the cluster has for one of our policies; empty if it has none."""
    return manage.ask(host, f"acl/policy/name/{PROGRAM}-{name}").text("Rules")


def write_policy(host: Host, name: str, rules: str) -> None:
    """Give one of our policies these rules, and create it if it is missing."""
    stored = manage.ask(host, f"acl/policy/name/{PROGRAM}-{name}")
    if stored.is_ok:
        manage.call(host, "PUT", f"acl/policy/{stored.text('ID')}", {**stored.value, "Rules": rules})
    else:
        manage.call(host, "PUT", "acl/policy", {"Name": f"{PROGRAM}-{name}", "Rules": rules})


def update_policies(host: Host) -> None:
    """Give a cluster of an earlier release this one's rules; a policy that an administrator has edited is kept."""
    for name, (digests, change) in FORMER_RULES.items():
        if hashlib.sha256(read_policy(host, name).encode()).hexdigest() in digests and (rules := _rules(host, name)):
            write_policy(host, name, rules)
            say(f"the policy {PROGRAM}-{name} is updated: {change}")
    for token in manage.ask(host, "acl/tokens").entries:
        if token["Description"] in {f"{PROGRAM}: {name}" for name in LEVELS}:
            _link_policies(host, token, DENYING)


def _link_policies(host: Host, token: Mapping[str, Any], names: Collection[str]) -> None:
    """Add the policies that a token lacks, and keep its other rights."""
    links = token.get("Policies") or []
    linked = {link["Name"] for link in links}
    if missing := [policy(host, name) for name in names if f"{PROGRAM}-{name}" not in linked]:
        kept = {key: token[key] for key in ("Description", *RIGHTS) if key in token}
        manage.call(host, "PUT", f"acl/token/{token['AccessorID']}", {**kept, "Policies": [*links, *missing]})


def _rules(host: Host, name: str) -> str:
    return read_text(host.path(f"{POLICY_FILES}/{name}.hcl"))


def create_tokens(host: Host, files: Mapping[str, str] | None = None) -> None:
    """Create the tokens of these files, by default of this server's, with the rights of its present ones."""
    secrets = files or _files(host, TOKEN_FILES)
    create_management(host, secrets[membership.MANAGEMENT_TOKEN].strip())
    for name in membership.POLICIES:
        _create_token(host, name, secrets[f"{name}.token"].strip(), store.read(host, f"{name}.token").strip())
    create_keys_token(host, secrets[membership.OPEN_TOKEN])


def keys_secret(open_token: str) -> str:
    """Return the secret of the level "keys". It is a hash of that of "open", which it does not reveal."""
    digest = hashlib.sha256(f"{KEYS}: {open_token.strip()}".encode()).digest()
    return str(uuid.UUID(bytes=digest[:16], version=4))


def create_keys_token(host: Host, open_token: str = "") -> None:
    """Create the token of the level "keys" that belongs to a token of "open", by default to this server's."""
    secret = keys_secret(open_token or store.read(host, membership.OPEN_TOKEN))
    _create_token(host, "keys", secret, store.read_word(host, membership.KEYS_TOKEN) or secret)


def _create_token(host: Host, name: str, secret: str, present_secret: str) -> None:
    """Create a token unless it exists, with the rights of the present one, or else with the policies of its name."""
    if not _describe(host, secret).is_ok:
        present = _describe(host, present_secret)
        rights = {key: present.pick(key) for key in RIGHTS if present.pick(key)}
        token = {"SecretID": secret, "Description": f"{PROGRAM}: {name}"}
        names = (name, *DENYING) if name in LEVELS else (name,)
        manage.call(host, "PUT", "acl/token", token | (rights or {"Policies": [policy(host, each) for each in names]}))


def create_management(host: Host, secret: str, *, by: str = "") -> None:
    """Make a secret a management token; ``by`` is a valid one, if this server's is not."""
    found = _describe(host, secret)
    if not found.pick("Policies"):
        token = {"SecretID": secret, "Description": MANAGEMENT[0], "Policies": [{"Name": "global-management"}]}
        manage.call(host, "PUT", f"acl/token/{found.text('AccessorID')}" if found.is_ok else "acl/token", token, by=by)


def _describe(host: Host, secret: str) -> api.Answer:
    return api.Client(host, token=secret).ask("acl/token/self")


def own_accessors(host: Host) -> list[str]:
    """Return the accessors of the valid tokens in this server's files."""
    return [accessor for secret in _own_secrets(host) if (accessor := _describe(host, secret).text("AccessorID"))]


def _own_secrets(host: Host) -> list[str]:
    files = _files(host, TOKEN_FILES)
    return [*(secret.strip() for secret in files.values()), keys_secret(files[membership.OPEN_TOKEN])]


def retire_others(host: Host, former: Collection[str] = (), *, kept: Collection[str] = ()) -> None:
    """Retire the tokens that this package has made, and those with the ``former`` accessors, except this server's.

    Tokens with one of the ``kept`` descriptions stay.
    """
    own = _own_secrets(host)
    ours = {*MANAGEMENT, KEYS, *(f"{PROGRAM}: {name}" for name in membership.POLICIES)}
    for token in manage.call(host, "GET", "acl/tokens"):
        is_ours = token["Description"] in ours or token["AccessorID"] in former
        is_management = any(link["Name"] == "global-management" for link in token.get("Policies") or ())
        if token["SecretID"] in own or token["Description"] in {RETIRED, *kept}:
            continue
        if not is_ours:
            # It may be an administrator's, or a former one of ours that a newer Consul describes in other words.
            if is_management:
                named = f'{token["AccessorID"]} ("{shorten(token["Description"])}")'
                say(f"the management token {named} is not known as this package's, and stays valid")
        elif is_management:
            # A server that started with it would create a deleted one again when it becomes the leader.
            remove_rights(host, token)
        else:
            manage.call(host, "DELETE", f"acl/token/{token['AccessorID']}")


def remove_rights(host: Host, token: Mapping[str, Any]) -> None:
    """Leave a token without any right."""
    kept = {key: token[key] for key in ("AccessorID", "ExpirationTime") if key in token}
    manage.call(host, "PUT", f"acl/token/{token['AccessorID']}", {**kept, "Description": RETIRED})


def publish(host: Host, *, for_servers: bool, new: Mapping[str, str] | None = None) -> None:
    """Store the files that a host fetches with its join token; the ``new`` ones take the place of this server's."""
    for_members = _files(host, MEMBER_FILES, new)
    create_keys_token(host, for_members[membership.OPEN_TOKEN])
    manage.call(host, "PUT", f"kv/{MEMBER_SECRETS}", for_members)
    if for_servers:
        store_query(host, SERVER_SECRETS, _files(host, SERVER_FILES, new))


def _files(host: Host, names: tuple[str, ...], new: Mapping[str, str] | None = None) -> dict[str, str]:
    return {name: (new or {}).get(name) or store.read(host, name) for name in names}


def store_query(host: Host, name: str, secrets: object, *, is_first: bool = False) -> None:
    """Store secrets in a prepared query; with ``is_first``, fail if one of that name exists."""
    query = {"Name": name, "Service": {"Service": "consul"}, "Token": json.dumps(secrets)}
    if found := {} if is_first else find_query(manage.call(host, "GET", "query"), name):
        manage.call(host, "PUT", f"query/{found['ID']}", query)
    else:
        manage.call(host, "POST", "query", query)


def find_query(queries: Any, name: str) -> dict[str, Any]:
    """Return a prepared query from the list of all; empty if it is not there."""
    return next((each for each in queries or () if each.get("Name") == name), {})


class Rotation(NamedTuple):
    """The new files of a membership by name, and the accessors of the tokens that they replace.

    ``expelled`` and ``absent`` are names of nodes for which it does not wait. ``is_open`` is true once the cluster
    accepts the new secrets, so that members may take them.
    """

    files: dict[str, str]
    former: list[str]
    expelled: list[str]
    absent: list[str]
    is_open: bool = False


def read_rotation(host: Host) -> Rotation | None:
    """Return the rotation that is under way, if there is one."""
    found = find_query(manage.call(host, "GET", "query"), ROTATION)
    if not found:
        return None
    fields = json.loads(found["Token"])
    return Rotation(**{name: fields[name] for name in Rotation._fields})


def write_rotation(host: Host, rotation: Rotation, *, is_first: bool = False) -> None:
    """Store a rotation; of two servers that begin one at the same time, one fails."""
    store_query(host, ROTATION, rotation._asdict(), is_first=is_first)


def remove_rotation(host: Host) -> None:
    """Record that no rotation is under way."""
    if found := find_query(manage.call(host, "GET", "query"), ROTATION):
        manage.call(host, "DELETE", f"query/{found['ID']}")
