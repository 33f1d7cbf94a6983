"""Say in one line which endpoints of Consul's API are blocked, and by which setting.

Consul's own answer, "Endpoint is blocked by agent configuration", names neither this package nor the setting.
"""

from __future__ import annotations

from typing import Any

from host_program.consul import access, missing, private_api
from host_program.consul.api import Answer
from host_program.consul.config import agent_config
from host_program.consul.rendering import layers
from host_program.settings import APPLY, Host
from host_program.system.output import PROGRAM, say

# The endpoints that people miss first.
EXAMPLES = {
    "/v1/snapshot": "snapshot",
    "/v1/operator/keyring": "keyring",
    "/v1/agent/leave": "leave",
    "/v1/agent/connect/ca/leaf": "service mesh",
}


def main(host: Host, arguments: list[str]) -> int:
    """Print the line for the output of a package manager, if a list applies."""
    del arguments
    # A host that joins by itself loses the list in a moment.
    if text := "" if host.awaits_join else describe(host, Answer(0, None)):
        say(f"{PROGRAM}: {text}")
    return 0


def describe(host: Host, itself: Answer) -> str:
    """Return the line for the running agent, or else for its next start; empty if nothing is blocked."""
    if not itself.status and missing.consul(host):
        return ""
    theirs = agent_config.read(host)
    lists = _of_package(host, theirs)
    ours, extra, own = lists.get("access", []), lists.get("extra", []), theirs.texts(access.LIST)
    configured, running = [*ours, *extra, *own], access.running_list(itself)
    blocked = configured if running is None else running
    if not blocked:
        return ""
    parts = [_summary(blocked)]
    if own:
        parts.append(f"see block_endpoints in {theirs.source(access.LIST)}")
    if extra:
        parts.append("see block_endpoints in consul.extra of the build")
    if set(blocked) != set(configured):
        # Only root and Consul can read the administrator's files.
        unread = f"for the setting, run: sudo {PROGRAM} status"
        parts.append(unread if theirs.faults else f"the settings have changed since its start: {APPLY}")
    elif ours:
        lifted = "the built-in list" if own or extra else "that"
        parts.append(f"to lift {lifted}, {private_api.unblocking(host, theirs)}")
    return "; ".join(parts)


def _summary(blocked: list[str]) -> str:
    paths = tuple(dict.fromkeys(blocked))
    if len(paths) == 1:
        return f"Consul blocks the API endpoint {paths[0]}"
    examples = ", ".join(name for path, name in EXAMPLES.items() if path.startswith(paths))
    return f"Consul blocks {len(paths)} API endpoints" + (f" ({examples})" if examples else "")


def _of_package(host: Host, theirs: agent_config.AgentConfig) -> dict[str, list[str]]:
    """Return the list of each document that the package gives Consul."""
    if theirs.command is not None and theirs.command.limit:
        return {}
    below, above = layers.decide(host, theirs)
    return {name: _list_in(document) for name, document in {**below, **above}.items()}


def _list_in(document: dict[str, Any]) -> list[str]:
    http = document.get("http_config")
    blocked = http.get("block_endpoints") if isinstance(http, dict) else None
    return [str(each) for each in blocked] if isinstance(blocked, list) else []
