"""Decide what containers may do with Consul's API: the levels, and the settings of Consul that enforce them.

Consul applies ``http_config`` to every listener of an agent, so what containers may not ask for is closed to programs
of the host as well. Root has the command ``consul-docker-host consul`` for it (admin_agent.py). docs/security.md
lists what each level allows, and what none of them can close.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping
from typing import Any

from host_program.consul import api
from host_program.consul.api import Answer
from host_program.consul.config import agent_config, endpoints
from host_program.consul.config.effective import Effective
from host_program.settings import STATE, Host

FULL, OPEN, READ, NAMES_ONLY = "full", "open", "read", "dns"
# The levels at which a container may change things.
WRITING = (FULL, OPEN)
LIST = "http_config.block_endpoints"
# The keys that decide whether ACLs deny by default.
ACL_KEYS = ENABLED, POLICY = "acl.enabled", "acl.default_policy"
# The mark of a host whose Consul ran before the package and listened where no container could reach it. Our address
# would be a new way to all that it answers, so the guard lets containers ask for names only. The script "guard" reads
# it as well.
CLOSED_BEFORE = f"{STATE}/closed-before"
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
    """Return the level in effect; the settings file outranks the mark of a Consul that containers could not reach."""
    is_closed = "CONSUL_ACCESS" not in host.lines and os.path.exists(host.path(CLOSED_BEFORE))
    return NAMES_ONLY if is_closed else host.values["CONSUL_ACCESS"]


def note_closed(host: Host, effective_config: Effective) -> None:
    """Leave the mark if the configuration of a Consul that ran before the package lets no container reach its API.

    The package's installation finds it by the usual ports, if Consul runs at that moment.
    """
    served = [each for each in endpoints.apis(host, effective_config) if each.places]
    if served and all(each.is_local for each in served) and not os.path.exists(host.path(CLOSED_BEFORE)):
        with contextlib.suppress(OSError), open(host.path(CLOSED_BEFORE), "w", encoding="ascii"):
            pass


def given_away(itself: Answer) -> list[str]:
    """Return what the running agent gives to whoever asks, by its description of itself; empty if it is not known."""
    config = itself.pick("DebugConfig")
    if not isinstance(config, dict) or "HTTPBlockEndpoints" not in config:
        return []
    if _is_denying(itself):
        return []
    blocked = tuple(str(each) for each in config["HTTPBlockEndpoints"] or ())
    return [gain for endpoint, gain in WORST.items() if not endpoint.startswith(blocked)]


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
    config = itself.pick("DebugConfig")
    if isinstance(config, dict) and "HTTPBlockEndpoints" in config:
        return [str(each) for each in config["HTTPBlockEndpoints"] or ()]
    return effective_config.config.texts(LIST)


def choice(host: Host, effective_config: Effective) -> str:
    """Return the administrator's setting that replaces the built-in list of endpoints; empty if there is none."""
    if level(host) == FULL:
        return "CONSUL_ACCESS=full"
    if "CONSUL_ACCESS" not in host.lines and effective_config.theirs.has(LIST):
        return f"block_endpoints in {effective_config.theirs.source(LIST)}"
    return ""


def settings(host: Host, *, has_own_list: bool, is_denying: bool = False) -> dict[str, Any]:
    """Return Consul's settings for the level of this host, without the list of endpoints if there is another one."""
    http: dict[str, Any] = {}
    if not has_own_list and level(host) != FULL:
        http["block_endpoints"] = list(BLOCKED_UNDER_ACLS if is_denying else BLOCKED)
    if level(host) == READ:
        http["allow_write_http_from"] = ["127.0.0.0/8", "::1/128", f"{host.built_in.address}/32"]
    return {"http_config": http} if http else {}


def document(host: Host, given: Mapping[str, Any], below: Mapping[str, Any]) -> dict[str, Any]:
    """Return Consul's settings for this host, given the administrator's keys and the package's lower layer."""
    # A list of their own replaces ours, because Consul would join the two.
    has_own_list = "CONSUL_ACCESS" not in host.lines and LIST in given
    return settings(host, has_own_list=has_own_list, is_denying=denies_by_default(host, given, below))


def denies_by_default(host: Host, given: Mapping[str, Any], below: Mapping[str, Any]) -> bool:
    """Return whether Consul starts with ACLs that deny by default; each source overrides those before it."""
    values: dict[str, Any] = {}
    # Consul reads the files of a directory in the order of their names.
    for name in sorted(below):
        values.update(_acl_values(below[name]))
    theirs = {key: given[key] for key in ACL_KEYS if key in given}
    values.update(theirs)
    if "ACL" in host.lines:
        values.update({ENABLED: host.values["ACL"] != "off", POLICY: host.values["ACL"]})
        if any(values[key] != theirs[key] for key in theirs):
            # The flag -hcl overrides every file, and with them this line.
            config = agent_config.read(host)
            values.update({key: theirs[key] for key in theirs if config.source(key).startswith("-hcl")})
    return values.get(ENABLED) is True and values.get(POLICY) == "deny"


def _acl_values(built_in: Mapping[str, Any]) -> dict[str, Any]:
    """Return the ACL settings of one of the package's documents by their dotted keys."""
    values = {POLICY: built_in["acl_default_policy"]} if "acl_default_policy" in built_in else {}
    acl = built_in.get("acl")
    if isinstance(acl, dict):
        values.update({f"acl.{name.lower()}": value for name, value in acl.items()})
    return values
