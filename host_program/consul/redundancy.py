"""Remember in the cluster that it has had enough servers to survive the loss of one."""

from __future__ import annotations

from host_program.consul import api
from host_program.settings import Host
from host_program.system.output import PROGRAM

REDUNDANT = 3
# This key exists once the cluster has had so many servers. The administrator deletes it to accept fewer.
HAD_THREE = f"{PROGRAM}/three-servers"


def note_count(host: Host, count: int) -> None:
    """Record in the cluster that it has had this many servers, if they survive the loss of one."""
    if count >= REDUNDANT and not had_three(host):
        token = api.read_token(host, "MANAGEMENT_TOKEN_FILE")
        # Consul does not promise to accept an empty value.
        api.fetch(host, f"kv/{HAD_THREE}", method="PUT", token=token, content=b"1")


def had_three(host: Host) -> bool:
    """Return whether the cluster has had three servers; only root on a server can tell."""
    token = api.read_token(host, "MANAGEMENT_TOKEN_FILE")
    return bool(token) and api.ask(host, f"kv/{HAD_THREE}?stale", token=token).is_ok
