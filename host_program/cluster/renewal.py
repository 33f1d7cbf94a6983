"""Give a member new secrets: those of a rotation, or of a restored backup. After a kill it can be repeated."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping
from urllib.parse import quote

from host_program.cluster import acl, activate, fetch, peers, store
from host_program.cluster.join_token import JoinToken
from host_program.consul import api
from host_program.consul.config import effective
from host_program.consul.rendering import member
from host_program.consul.stored import data
from host_program.settings import UNSET, Host, membership
from host_program.system.output import PROGRAM, Failure, say, shorten
from host_program.system.process import wait_until

SECONDS = 60


def follow(host: Host, token: JoinToken | None) -> None:
    """Take the secrets of a join token that has another gossip key, or complete an earlier attempt."""
    if token:
        known = api.ask(host, "acl/token/self", token=token.secret)
        if known.text("Description") == acl.RETIRED:
            raise Failure(token.before_rotation)
        key = {membership.GOSSIP_KEY: f"{token.gossip_key}\n"}
        if token.gossip_key != store.read_word(host, membership.GOSSIP_KEY):
            if known.is_ok and _sends_with(host, token.gossip_key):
                _store(host, {**fetch.read_files(host, token), **key})
            else:
                # The temporary agent also shows that the cluster accepts the key.
                with fetch.fetched(host, token) as files:
                    own = api.ask(host, "agent/self").text("Member", "Addr")
                    servers = peers.as_text(each for each in token.servers if each != own)
                    _store(host, {**files, membership.SERVERS: servers, **key})
    _activate(host)


def take(host: Host, files: Mapping[str, str]) -> None:
    """Use these files of the membership from now on."""
    if files[membership.GOSSIP_KEY].strip() != store.read_word(host, membership.GOSSIP_KEY):
        # A server of an earlier release may have begun the rotation, which then lacks this token.
        acl.create_keys_token(host, files[membership.OPEN_TOKEN])
        _store(host, {**files, membership.KEYS_TOKEN: f"{acl.keys_secret(files[membership.OPEN_TOKEN])}\n"})
    _activate(host)


def _sends_with(host: Host, key: str) -> bool:
    return data.read_keyring(host, effective.read(host))[:1] == [key]


def _former(host: Host) -> dict[str, str]:
    names: dict[str, str] = json.loads(store.read_word(host, membership.FORMER_TOKENS) or "{}")
    return names


def _store(host: Host, files: Mapping[str, str]) -> None:
    if host.values["GOSSIP_KEY_FILE"] != membership.path(membership.GOSSIP_KEY):
        place = host.source("GOSSIP_KEY_FILE")
        raise Failure(f"{place}: GOSSIP_KEY_FILE overrides the cluster's key; remove it: {UNSET} GOSSIP_KEY_FILE")
    former = {
        store.read_word(host, name): name for name in files if name.endswith(".token") and store.read_word(host, name)
    }
    store.replace(host, membership.FORMER_TOKENS, json.dumps({**former, **_former(host)}))
    # The key is last, because it shows whether all files are new.
    for name in sorted(files, key=lambda name: name == membership.GOSSIP_KEY):
        store.replace(host, name, files[name])


def _activate(host: Host) -> None:
    """Let Consul use the stored secrets, and tell the cluster; a Consul that has the key already is only reloaded."""
    marker = host.path(membership.path(membership.FORMER_TOKENS))
    if os.path.exists(marker):
        place = data.directory(host, effective.read(host))
        replacements = {secret: store.read_word(host, name) for secret, name in _former(host).items()}
        data.replace_tokens(host, place, replacements)
        activate.reload_consul(host, has_key=_sends_with(host, store.read_word(host, membership.GOSSIP_KEY)))
        activate.apply(host)
        _wait_for(lambda: _in_use(host) == member.CHANGING)
        # Until that reload, programs have registered with the former default token.
        if paths := data.replace_tokens(host, place, replacements):
            raise Failure(
                f"the token in {shorten(' '.join(paths))} cannot be replaced, so a dead service would stay in DNS;"
                " deregister that service or check, or remove the file; then repeat this command, and register it again"
            )
        os.unlink(marker)
    if _in_use(host) == member.CHANGING:
        activate.reload_consul(host)
        new = member.secrets_id(store.read_word(host, "agent.token"))
        _wait_for(lambda: _in_use(host) == new and _announce(host, new))
        say("This host has the cluster's new gossip key and tokens.")


def _in_use(host: Host) -> str:
    return api.ask(host, "agent/self").text("Meta", member.SECRETS_META)


def _announce(host: Host, secrets_id: str) -> bool:
    """Write the node's metadata into the catalogue; the agent would do so at its next full sync, a minute later."""
    name = api.ask(host, "agent/self").text("Config", "NodeName")
    node = api.ask(host, f"catalog/node/{quote(name, safe='')}").pick("Node")
    if not node:
        return False
    meta = {**(node.pop("Meta") or {}), member.SECRETS_META: secrets_id}
    kept = {key: node[key] for key in ("ID", "Node", "Address", "TaggedAddresses", "Locality") if key in node}
    content = json.dumps({**kept, "NodeMeta": meta}).encode()
    return api.fetch(host, "catalog/register", method="PUT", content=content)[0] == api.OK


def _wait_for(is_done: Callable[[], bool]) -> None:
    if not wait_until(is_done, SECONDS):
        raise Failure(f"the new secrets are stored, but not in use yet; see {PROGRAM} check, and repeat this command")
