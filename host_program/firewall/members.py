"""Follow the members of the cluster that have public addresses, which private ports admit beside private sources."""

from __future__ import annotations

import json
import re
import time
from typing import Any

from host_program import state
from host_program.consul import api, private_network
from host_program.settings import Host, is_address
from host_program.system import changes

SECONDS = 1.0
# With 100.64/10, which VPNs use. PRIVATE matches the same addresses.
PRIVATE_NETWORKS = (
    *("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16"),
    *("fc00::/7", "fe80::/10"),
)
PRIVATE = re.compile(rf"{private_network.PRIVATE.pattern}|f[cd][0-9a-f]{{2}}:|fe[89ab][0-9a-f]:")
# The status of a member that has left. A client does so at each restart of its agent, while its containers go on.
LEFT, LEFT_SECONDS = 3, 120


def recorded(host: Host) -> dict[str, float]:
    """Return the stored addresses, each with the time at which its member has left, or 0."""
    try:
        return dict(json.loads(state.MEMBERS.read(host)))
    except ValueError:
        return {}


def refresh(host: Host) -> None:
    """Store the present members. Hold state.GUARD_LOCK, and load the rules afterwards."""
    if (found := ask(host)) != recorded(host):
        changes.execute(changes.optional(changes.write(host, "guard", state.MEMBERS, json.dumps(found).encode())))


def ask(host: Host) -> dict[str, float]:
    """Return the same by the agent's list. Only a cluster with a leader takes a member away."""
    known = recorded(host)
    found = _follow(host, known)
    if known.keys() <= found.keys():
        return found
    # An agent that has just started lists only itself, and may have joined since the first answer.
    return _follow(host, known) if _ask_agent(host, "status/leader") else {**known, **found}


def _follow(host: Host, known: dict[str, float]) -> dict[str, float]:
    listed = _ask_agent(host, "agent/members")
    # The list is empty if the token may read no node.
    if not listed or not isinstance(listed, list):
        return known
    now, present, left = time.time(), {}, {}
    for member in listed:
        address = member["Addr"]
        if member["Status"] != LEFT and not PRIVATE.match(address) and is_address(address):
            present[address] = 0.0
        elif address in known:
            left[address] = known[address] or now
    return {**{address: since for address, since in left.items() if now - since < LEFT_SECONDS}, **present}


def _ask_agent(host: Host, path: str) -> Any:
    """Ask with the token of DNS, which sees every node; the agent's own may see only this one."""
    token = api.read_token(host, "DNS_TOKEN_FILE")
    return api.ask(host, path, token=token, seconds=SECONDS, at=api.expected(host)).value
