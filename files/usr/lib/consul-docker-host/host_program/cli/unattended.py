"""The command of consul-docker-host-join.service: repeat `join` with the token that the settings name."""

from __future__ import annotations

import re
import time

from host_program.cli import join
from host_program.settings import Host, load_host
from host_program.system.output import Failure, say, warn

FIRST_PAUSE, LONGEST_PAUSE = 2, 30


def main(host: Host, arguments: list[str]) -> int:
    """Return when the host is a member, or its settings name no token. A reason is logged once while it lasts."""
    del arguments
    pause, last = FIRST_PAUSE, ""
    while host.awaits_join:
        try:
            return join.join(host, [])
        except Failure as failure:
            # Times and the IDs of requests differ in each attempt.
            reason = re.sub(r"\S*[0-9]\S*", "", str(failure))
            if reason != last:
                warn(str(failure))
        # What a member still lacks is for `check` to report.
        if load_host(host.root).member:
            break
        if not last:
            say(f"trying again until this host has joined, with pauses of up to {LONGEST_PAUSE} s")
        time.sleep(pause)
        host, pause, last = load_host(host.root), min(2 * pause, LONGEST_PAUSE), reason
    return 0
