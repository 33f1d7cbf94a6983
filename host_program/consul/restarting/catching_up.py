"""Wait until a restarted agent gives right answers; the script `dns-gate` holds DNS queries back until then.

A server answers from its own copy of the catalogue as soon as it has heard of a leader, also before it has applied its
log again. A client that knows no server yet answers SERVFAIL.
"""

from __future__ import annotations

import time

from host_program.consul import api
from host_program.settings import Host

# As long as dnsmasq repeats a query.
SECONDS = 10.0
# A client finds the servers that it knew at once; it may have none.
JOIN_SECONDS = 1.0
PAUSE = 0.05


def main(host: Host, arguments: list[str]) -> int:
    """Return when the agent is ready, if it refuses to say, or after SECONDS."""
    del arguments
    end, has_token = time.monotonic() + SECONDS, bool(api.read_token(host, "AGENT_TOKEN_FILE"))
    while time.monotonic() < end:
        itself = api.ask(host, "agent/self", seconds=1.0)
        # A server that has not caught up does not know the token either.
        if is_ready(itself) if itself.is_ok else itself.is_refused and not has_token:
            break
        if itself.pick("Config", "Server") is False:
            end = min(end, time.monotonic() + JOIN_SECONDS)
        time.sleep(PAUSE)
    return 0


def is_ready(itself: api.Answer) -> bool:
    """Return whether an agent that describes itself like this has nothing to catch up on."""
    if itself.pick("Config", "Server") is not True:
        return itself.text("Stats", "consul", "known_servers") not in {"", "0"}
    stored, applied, pending = (
        itself.text("Stats", "raft", key) for key in ("last_log_index", "applied_index", "fsm_pending")
    )
    return bool(stored) and stored == applied and pending == "0"
