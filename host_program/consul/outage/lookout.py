"""Poll a client's agent from a thread of the watch, and start the upkeep unit when it reaches no server.

The watch has no token and no network but our address. A timer would start Python for each poll.
"""

from __future__ import annotations

import contextlib
import os
import time

from host_program import state
from host_program.consul.outage import cache
from host_program.settings import Host, load_host
from host_program.system import http, systemd
from host_program.system.files import read_text
from host_program.system.output import Failure
from host_program.system.process import run

UPKEEP = "consul-docker-host-upkeep.service"
# Consul's pauses grow with the outage. After one that two polls in a row do not see, they are short enough.
INTERVAL, FAILURES = 5.0, 2
# While the cache is bypassed, no name resolves without a server.
BYPASS_INTERVAL = 1.0
SECONDS = 2.0


def leader(host: Host) -> str | None:
    """Return the leader's address as the agent gets it from a server; empty without a leader, None without a server."""
    place = (host.built_in.address, host.built_in.http_port)
    request = http.Request("GET", "/v1/status/leader", {"Host": http.with_port(*place)})
    try:
        status, body = http.exchange(place, request, SECONDS)
    except OSError:
        return None
    if status == http.OK:
        return body.decode(errors="replace").strip('"\n')
    # Another refusal, such as that of a blocked endpoint, says nothing about the servers.
    return None if status >= http.SERVER_ERROR else ""


def is_watched(host: Host) -> bool:
    """Return whether the agent is a client of this package that has servers to join, and the usual API."""
    if state.EXISTING_CONSUL.exists(host) or state.API_MOVED.exists(host) or host.values["ROLE"] == "server":
        return False
    # The watch may not read the administrator's files. If they name the servers, the agent has got a cache.
    has_cache = "use_cache" in read_text(host.path(f"{state.CONSUL_BELOW}/dns.json"))
    return bool(host.member or has_cache or (host.values["RETRY_JOIN"] and not host.awaits_join))


class Lookout:
    """The polls since the agent's last start."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._start: int | None = None
        self._is_watched = False
        self._failures = 0

    def run(self) -> None:
        """Poll until the process ends."""
        while True:
            pause = INTERVAL
            with contextlib.suppress(OSError, Failure):
                pause = self.poll()
            time.sleep(pause)

    def poll(self) -> float:
        """Ask the agent once, start the unit if it has work, and return the seconds until the next poll."""
        self._follow_start()
        host = self._host
        is_noted = state.CONSUL_OUTAGE.exists(host)
        self._failures = self._failures + 1 if self._is_watched and not is_noted and leader(host) is None else 0
        is_bypassed = cache.is_bypassed(host)
        is_lost = self._failures >= (1 if is_bypassed else FAILURES)
        if not (is_lost or is_noted or cache.has_caught_up(host)):
            return BYPASS_INTERVAL if is_bypassed else INTERVAL
        units = systemd.show(host.built_in.consul_unit, UPKEEP)
        if any(unit.is_live for name, unit in units.items() if name != UPKEEP):
            if is_lost:
                os.close(os.open(host.path(state.CONSUL_OUTAGE), os.O_WRONLY | os.O_CREAT, 0o644))
            if not units[UPKEEP].is_live:
                run("systemctl", "--no-block", "start", UPKEEP)
        return INTERVAL

    def _follow_start(self) -> None:
        """Read the settings after each start of Consul, before which they have no effect."""
        start = 0
        with contextlib.suppress(OSError):
            start = os.stat(self._host.path(state.CONSUL_STARTED)).st_ctime_ns
        if start != self._start:
            self._host = load_host(self._host.root)
            self._start, self._is_watched, self._failures = start, is_watched(self._host), 0
