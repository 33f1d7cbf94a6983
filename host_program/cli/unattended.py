"""The command of consul-docker-host-join.service: repeat `join` with the token that the settings name."""

from __future__ import annotations

import re
import time

from host_program.cli import join
from host_program.cluster import peers
from host_program.settings import Host, load_host
from host_program.system.output import Failure, say, warn

FIRST_PAUSE, LONGEST_PAUSE = 2, 30


def main(host: Host, arguments: list[str]) -> int:
    """Return when the host is a member, or its settings name no token. A reason is logged once while it lasts."""
    del arguments
    pause, last = FIRST_PAUSE, ""
    while host.awaits_join or (last and _is_shut_out(host)):
        try:
            return join.join(host, rereads=True)
        except Failure as failure:
            # Times and the IDs of requests differ in each attempt.
            reason = re.sub(r"\S*[0-9]\S*", "", str(failure))
            if reason != last:
                warn(str(failure))
        # What a member still lacks is for `check` to report.
        host = load_host(host.root)
        if host.member and not _is_shut_out(host):
            break
        if not last:
            say(f"trying again until this host has joined, with pauses of up to {LONGEST_PAUSE} s")
        time.sleep(pause)
        host, pause, last = load_host(host.root), min(2 * pause, LONGEST_PAUSE), reason
    return 0


def _is_shut_out(host: Host) -> bool:
    """Return whether a new client reaches no server, as when a rotation began just after it had fetched the secrets."""
    has_source = bool(host.values["JOIN_TOKEN_FILE"] or host.values["JOIN_TOKEN_COMMAND"])
    return has_source and host.member is not None and not host.member.is_server and not peers.addresses(host)
