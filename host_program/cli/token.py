"""The command "token": print, list and revoke join tokens."""

from __future__ import annotations

import re

from host_program.cli.commands import USAGE
from host_program.cluster import invitations, join_token, preconditions, store
from host_program.cluster.invitations import Issued
from host_program.cluster.join_token import shown_time
from host_program.settings import Host
from host_program.settings.values import shown
from host_program.system.output import Failure, say

UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}
# Consul accepts no shorter time, and the CA does not last longer.
SHORTEST, LONGEST = 60, 7300 * 86400


def main(host: Host, *, server: bool = False, ttl: str = "", list: bool = False, revoke: str = "") -> int:  # noqa: A002
    """Run the command; a new token is the only output."""
    if sum(map(bool, (list, revoke, server or ttl))) > 1:
        raise Failure("--list and --revoke go with no other option", USAGE)
    seconds = duration(ttl or "24h")
    store.require_root(host, "token")
    preconditions.require_server(host)
    if list:
        say(f"{'ID':10}{'ROLE':8}{'CREATED':25}EXPIRES", *map(_line, invitations.valid(host)))
    elif revoke:
        revoked = invitations.revoke(host, revoke)
        say(f"The {revoked.role} token {revoked.id} is revoked. Hosts that have joined with it stay.")
    else:
        say(join_token.encode(invitations.issue(host, "server" if server else "client", seconds)))
    return 0


def duration(text: str) -> int:
    """Return the seconds of a time such as 1h30m; 0 for never."""
    if text.lower() in {"never", "0"}:
        return 0
    is_time = re.fullmatch("([0-9]{1,12}[smhd])+", text)
    seconds = sum(int(number) * UNITS[unit] for number, unit in re.findall("([0-9]+)(.)", text)) if is_time else 0
    if not SHORTEST <= seconds <= LONGEST:
        raise Failure(f"--ttl {shown(text)} is not a time from 1m to 7300d, such as 30m or 7d, nor never", USAGE)
    return seconds


def _line(token: Issued) -> str:
    expires = shown_time(token.expires) if token.expires else "never"
    return f"{token.id:10}{token.role:8}{shown_time(token.created):25}{expires}"
