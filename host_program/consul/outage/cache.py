"""Let a client's DNS bypass its cache after an outage, by a reload.

Each cached name reconnects after its own pause of up to two minutes, and the connection that all share has another
one. Until then the name is stale or times out, and no endpoint says which names these are: defaultWaiter() in
https://github.com/hashicorp/consul/blob/main/agent/submatview/materializer.go
"""

from __future__ import annotations

import os
import time

from host_program import state
from host_program.settings import Host
from host_program.system.changes import command
from host_program.system.files import write_private
from host_program.system.output import Failure, say

KEY = "dns_config.use_cache"
# Longer than both pauses together, and shorter than the 20 minutes for which Consul keeps an unused name.
BYPASS_SECONDS = 300


def is_bypassed(host: Host) -> bool:
    """Return whether each query goes to a server."""
    return state.CACHE_BYPASS.exists(host)


def has_caught_up(host: Host) -> bool:
    """Return whether the cache is bypassed for longer than it needs."""
    try:
        return abs(time.time() - os.stat(host.path(state.CACHE_BYPASS)).st_mtime) > BYPASS_SECONDS
    except OSError:
        return False


def bypass(host: Host, group: int) -> None:
    """Bypass the cache from now on; ``group`` reads Consul's files."""
    path = host.path(state.CACHE_BYPASS)
    try:
        is_new = write_private(path, b'{"dns_config":{"use_cache":false}}\n', group=group, folder=host.path(state.RUN))
        os.utime(path)
    except OSError as error:
        raise Failure(f"{state.CACHE_BYPASS} cannot be written: {error.strerror}") from None
    if is_new:
        reload(host)
        say(f"consul has a leader again; its DNS bypasses the cache for {BYPASS_SECONDS // 60} minutes")


def resume(host: Host) -> None:
    """Answer from the cache again."""
    if is_bypassed(host):
        state.CACHE_BYPASS.remove(host)
        reload(host)
        say("consul's DNS uses the cache again")


def reload(host: Host) -> None:
    """Consul goes on as it is if one of its files has a mistake."""
    command("consul", "reload consul", "systemctl", "--no-block", "reload", host.built_in.consul_unit).execute()
