"""Decide what containers may do with Consul's API: the levels, and the settings of Consul that enforce them.

Consul applies ``http_config`` to every listener of an agent, so what containers may not ask for is closed to programs
of the host as well. Root has the command ``consul-docker-host consul`` for it (admin_agent.py).
docs/concepts/security.md lists what each level allows, and what none of them can close. A cluster of `init` blocks no
endpoint: there the agent's default token has the rights of the level (member.py).
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from host_program import state
from host_program.consul import api
from host_program.consul.api import Answer
from host_program.consul.config import agent_config, endpoints
from host_program.consul.config.agent_config import AgentConfig
from host_program.consul.config.effective import Effective
from host_program.settings import SET, Host, membership

FULL, OPEN, KEYS, READ, NAMES_ONLY = "full", "open", "keys", "read", "dns"
# The levels at which a container may register services and update checks, and those at which it may change anything.
REGISTERING = (FULL, OPEN)
WRITING = (*REGISTERING, KEYS)
# The policies that close a prefix of the KV store at every level of a cluster of `init`, with that prefix.
CLOSING = {"deny-vault": "vault/", "deny-private": "private/"}
LIST = "http_config.block_endpoints"
# The keys that decide whether ACLs deny by default.
ENABLED, POLICY = "acl.enabled", "acl.default_policy"
# Prefixes of paths: each one either gives away a key, a token or the data of the whole cluster, or controls the agent
# or other hosts. https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#http_config
BLOCKED = (
    "/v1/acl/bootstrap",
    "/v1/agent/connect/ca/leaf",
    "/v1/agent/force-leave",
    "/v1/agent/join",
    "/v1/agent/leave",
    "/v1/agent/monitor",
    "/v1/agent/token",
    "/v1/catalog/deregister",
    "/v1/catalog/register",
    "/v1/config",
    "/v1/connect/ca/configuration",
    "/v1/connect/intentions",
    "/v1/coordinate/update",
    "/v1/internal/service-virtual-ip",
    "/v1/operator/autopilot/configuration",
    "/v1/operator/feature/",
    "/v1/operator/keyring",
    "/v1/operator/raft/peer",
    "/v1/operator/raft/transfer-leader",
    "/v1/peering/",
    "/v1/snapshot",
)
# Under ACLs that deny by default, only this endpoint needs no token: it gives the first caller all rights.
BLOCKED_UNDER_ACLS = ("/v1/acl/bootstrap",)
# What a container can do if the agent does not block the endpoint.
WORST = {
    "/v1/operator/keyring": "read the gossip key",
    "/v1/snapshot": "take a snapshot of the cluster",
    "/v1/agent/leave": "make the agent leave its cluster",
}


def level(host: Host) -> str:
    """Return the level in effect."""
    return level_for(host, is_closed=state.CLOSED_BEFORE.exists(host))


def level_for(host: Host, *, is_closed: bool) -> str:
    """Return the level; without a line, a pre-existing Consul that no container could reach stays closed to them."""
    if is_closed and "CONSUL_ACCESS" not in host.lines:
        return NAMES_ONLY
    chosen = host.values["CONSUL_ACCESS"]
    # Only our ACLs can allow keys and refuse services: Consul's endpoint txn writes both.
    return READ if chosen == KEYS and not host.has_our_acls else chosen


def ttl_fault(host: Host) -> str:
    """Return why a container cannot pass its TTL check, with the remedy; empty if it can."""
    if (chosen := level(host)) in REGISTERING:
        return ""
    remedy = f"use a HEALTHCHECK, or run: {SET} CONSUL_ACCESS=open"
    return f"at the level {chosen}, the container cannot pass it without a token; {remedy}"


def has_keys_token(host: Host) -> bool:
    """Return whether this member has the token of the level "keys"; servers of earlier releases create none."""
    return os.path.exists(host.path(membership.path(membership.KEYS_TOKEN)))


def is_found_closed(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the configuration of a pre-existing Consul lets no container reach its API.

    Only the first rendering decides: later changes of the administrator's files do not say what containers were used
    to. The package's installation finds the same by the usual ports, if Consul runs at that moment.
    """
    if agent_config.is_unknown(host, theirs) or os.path.exists(host.path(f"{state.SAVED}/consul.d")):
        return False
    served = [each for each in endpoints.apis(host, Effective(theirs, theirs, has_ours=False)) if each.places]
    return bool(served) and all(each.is_local for each in served)


def running_list(itself: Answer) -> list[str] | None:
    """Return the paths that the running agent blocks, by its description of itself; None if it does not say."""
    config = itself.pick("DebugConfig")
    if not isinstance(config, dict) or "HTTPBlockEndpoints" not in config:
        return None
    return [str(each) for each in config["HTTPBlockEndpoints"] or ()]


def given_away(itself: Answer) -> list[str]:
    """Return what the running agent gives to whoever asks, by its description of itself; empty if it is not known."""
    blocked = running_list(itself)
    if blocked is None or _is_denying(itself):
        return []
    return [gain for endpoint, gain in WORST.items() if not endpoint.startswith(tuple(blocked))]


def _is_denying(itself: Answer) -> bool:
    policy = itself.text("DebugConfig", "ACLResolverSettings", "ACLDefaultPolicy")
    return itself.pick("DebugConfig", "ACLsEnabled") is True and policy == "deny"


def are_acls_ignored(host: Host, itself: Answer) -> bool:
    """Return whether a client is set to deny by default, but allows everything because its servers have no ACLs."""
    if not _is_denying(itself) or itself.pick("Config", "Server") is not False:
        return False
    status, body = api.fetch(host, "acl/token/self?stale")
    return status != api.OK and b"ACL support disabled" in body


def blocked_by(itself: Answer, effective_config: Effective) -> list[str]:
    """Return the paths that the running agent blocks; if it does not say, those of its configuration."""
    blocked = running_list(itself)
    return effective_config.config.texts(LIST) if blocked is None else blocked


def choice(host: Host, effective_config: Effective) -> str:
    """Return the administrator's setting that replaces the built-in list of endpoints; empty if there is none."""
    if level(host) == FULL:
        return "CONSUL_ACCESS=full"
    if "CONSUL_ACCESS" not in host.lines and effective_config.theirs.has(LIST):
        return f"block_endpoints in {effective_config.theirs.source(LIST)}"
    return ""


def document(host: Host, theirs: AgentConfig, merged: Mapping[str, Any], chosen: str) -> dict[str, Any]:
    """Return Consul's settings for the ``chosen`` level; ``merged`` are the administrator's values over ours."""
    http: dict[str, Any] = {}
    # A list of their own replaces ours, because Consul would join the two.
    has_own_list = "CONSUL_ACCESS" not in host.lines and LIST in theirs.values
    # A cluster of `init` has had its management token from the start, so `acl/bootstrap` gives nothing away.
    is_covered = host.member is not None and denies_by_default(host, theirs, merged)
    if not has_own_list and chosen != FULL and not is_covered:
        http["block_endpoints"] = list(BLOCKED_UNDER_ACLS if denies_by_default(host, theirs, merged) else BLOCKED)
    if chosen == READ:
        http["allow_write_http_from"] = ["127.0.0.0/8", "::1/128", f"{host.built_in.address}/32"]
    return {"http_config": http} if http else {}


def denies_by_default(host: Host, theirs: AgentConfig, merged: Mapping[str, Any]) -> bool:
    """Return whether Consul starts with ACLs that deny by default."""
    line = {ENABLED: host.values["ACL"] != "off", POLICY: host.values["ACL"]} if "ACL" in host.lines else {}
    # The flag -hcl overrides every file, and with them this line.
    values = {**merged, **{key: value for key, value in line.items() if not theirs.source(key).startswith("-hcl")}}
    return values.get(ENABLED) is True and values.get(POLICY) == "deny"
