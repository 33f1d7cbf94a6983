"""Decide what containers may do with Consul's API: the three levels, and the settings of Consul that hold them.

Consul applies ``http_config`` to every listener of an agent, so what containers may not ask for is closed to programs
of the host as well. Root has the command ``consul-docker-host consul`` for it (root_agent.py). docs/security.md lists
what each level allows, and what none of them can close.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping
from typing import Any

from host_program import endpoints
from host_program.agent_api import Answer
from host_program.effective import Effective
from host_program.settings import STATE, Host

OPEN, READ, NAMES_ONLY = "open", "read", "dns"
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
    "/v1/txn",
)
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
    if (
        config.get("ACLsEnabled") is True
        and itself.text("DebugConfig", "ACLResolverSettings", "ACLDefaultPolicy") == "deny"
    ):
        return []
    blocked = tuple(str(each) for each in config["HTTPBlockEndpoints"] or ())
    return [gain for endpoint, gain in WORST.items() if not endpoint.startswith(blocked)]


def settings(host: Host, *, has_own_list: bool) -> dict[str, Any]:
    """Return Consul's settings for the level of this host, without the list of endpoints if there is another one."""
    http: dict[str, Any] = {} if has_own_list else {"block_endpoints": list(BLOCKED)}
    if level(host) == READ:
        http["allow_write_http_from"] = ["127.0.0.0/8", "::1/128", f"{host.built_in.address}/32"]
    return {"http_config": http} if http else {}


def document(host: Host, given: Mapping[str, Any], below: Mapping[str, Any]) -> dict[str, Any]:  # noqa: ARG001
    """Return Consul's settings for this host, given the administrator's keys and the package's lower layer."""
    # A list of their own replaces ours, because Consul would join the two.
    return settings(host, has_own_list="CONSUL_ACCESS" not in host.lines and "http_config.block_endpoints" in given)
