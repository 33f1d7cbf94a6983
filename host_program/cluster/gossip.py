"""Change the gossip keys of all running members, by Consul's keyring."""

from __future__ import annotations

import time
from typing import Any

from host_program.cluster import manage
from host_program.consul.client import KEYRING_SECONDS
from host_program.settings import Host
from host_program.system.output import Failure
from host_program.system.process import timeout_factor

# A member that is busy answers some seconds too late, and Consul then counts it as missing.
TRIES = 4
# One that has just died counts as missing until gossip notices, which takes longer in a large cluster.
MISSING, MISSING_SECONDS = "nodes reported success", 90


def use(host: Host, key: str) -> None:
    """Let all members accept a key, and then send with it. The key reaches every agent that takes part in gossip."""
    _call(host, "POST", {"Key": key})
    _call(host, "PUT", {"Key": key})


def keep_only(host: Host, key: str) -> None:
    """Let all members refuse every other key."""
    for other in {each for pool in _call(host, "GET") for each in pool["Keys"]} - {key}:
        _call(host, "DELETE", {"Key": other})


def receivers(host: Host) -> int:
    """Return how many agents take part in gossip; force-leave only removes one from the list of members."""
    return sum(pool["NumNodes"] for pool in _call(host, "GET", query="?local-only=true") if not pool["WAN"])


def await_failures(host: Host) -> None:
    """Wait until every member that is listed as alive has answered, so that none is listed which has just died."""
    receivers(host)


def _call(host: Host, method: str, document: object = None, *, query: str = "") -> Any:
    end, tries = time.monotonic() + MISSING_SECONDS * timeout_factor(), 0
    while True:
        try:
            return manage.call(host, method, f"operator/keyring{query}", document, seconds=KEYRING_SECONDS)
        except Failure as failure:  # noqa: PERF203 - a retry
            tries += 1
            if tries >= TRIES and not (MISSING in str(failure) and time.monotonic() < end):
                raise
