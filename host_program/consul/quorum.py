"""Know how many servers a cluster has had, and take one out of Raft without costing the cluster its quorum."""

from __future__ import annotations

import socket
import time
from typing import Any
from urllib.parse import quote

from host_program.consul import api
from host_program.consul.api import ALIVE, Client
from host_program.settings import Host
from host_program.system.http import with_port
from host_program.system.output import PROGRAM, Failure, shorten
from host_program.system.process import timeout_factor

REDUNDANT = 3
# This key exists once the cluster has had so many servers. The administrator deletes it to accept fewer.
HAD_THREE = f"{PROGRAM}/three-servers"
# Long enough for several elections with Consul's default timing.
SECONDS = 45.0
PAUSE = 0.2


def note_server_count(host: Host, count: int) -> None:
    """Record in the cluster that it has had this many servers, if they survive the loss of one."""
    if count >= REDUNDANT and not had_three_servers(host):
        token = api.read_token(host, "MANAGEMENT_TOKEN_FILE")
        # Consul does not promise to accept an empty value.
        api.fetch(host, f"kv/{HAD_THREE}", method="PUT", token=token, content=b"1")


def had_three_servers(host: Host) -> bool:
    """Return whether the cluster has had three servers; only root on a server can tell."""
    token = api.read_token(host, "MANAGEMENT_TOKEN_FILE")
    return bool(token) and api.ask(host, f"kv/{HAD_THREE}?stale", token=token).is_ok


def raft_address(member: Any) -> str:
    """Return the address by which Raft knows a member; empty for a client."""
    tags = member.get("Tags") or {}
    return with_port(member["Addr"], tags.get("port")) if tags.get("role") == "consul" else ""


def require_quorum_without(caller: Client, own: str, members: list[Any]) -> None:
    """Raise Failure unless the other voters have a quorum once the server at the address ``own`` is removed."""
    stop = f"to stop it nevertheless: systemctl stop {caller.host.built_in.consul_unit}"
    servers = caller.read("operator/raft/configuration?stale").pick("Servers")
    # The list of peers needs no token, but does not say who votes.
    voters = [each["Address"] for each in servers if each["Voter"]] if servers else caller.items("status/peers")
    others = [str(each) for each in voters if each != own]
    alive = {raft_address(each) for each in members if each.get("Status") == ALIVE}
    if voters and not others:
        # Autopilot lets a new server vote once it has been healthy for 10 s.
        if new := shorten(min(alive - {own, ""}, default="")):
            raise Failure(f"not leaving: the server {new} does not vote yet; wait some seconds and try again; {stop}")
        raise Failure(f"not leaving: this is the cluster's only voting server; add another one first; {stop}")
    if not caller.read("status/leader").text():
        raise Failure(f"not leaving: the cluster has no leader that could remove this server; {stop}")
    gone = {raft_address(each) for each in members if each.get("Status") != ALIVE} - alive
    # Gossip takes several seconds to notice a failure.
    down = [each for each in others if each in gone or not is_listening(each)]
    if own in voters and len(others) - len(down) <= len(others) // 2:
        # force-leave refuses a node that gossip does not know, as after a restart of the other servers.
        unseen = [each for each in down if each not in alive | gone]
        how = f"operator raft remove-peer -address={shorten(unseen[0])}" if unseen else "force-leave NODE"
        raise Failure(
            f"not leaving: the cluster would lose its quorum, because {shorten(', '.join(down))} is down;"
            f" start that server, or remove it: consul-docker-host consul {how}"
        )


def is_listening(address: str) -> bool:
    """Return whether a server accepts connections at its ADDRESS:PORT."""
    name, _, port = address.rpartition(":")
    try:
        with socket.create_connection((name.strip("[]"), int(port)), timeout=2 * timeout_factor()):
            return True
    except (OSError, ValueError, OverflowError):
        return False


def remove(caller: Client, own: str) -> None:
    """Remove the server at the address ``own``, and wait until another one leads without it; raise Failure if not.

    The removal needs the present quorum, so the server must still run unless it was removed before.
    """
    end = time.monotonic() + SECONDS * timeout_factor()
    reason = "no leader was elected"
    has_transferred = False
    while time.monotonic() < end:
        leader, peers = caller.read("status/leader").text(), caller.read("status/peers").value
        if leader and leader != own and peers and own not in peers:
            return
        if leader == own and not has_transferred:
            # That saves an election. Where it fails, as in an old Consul, the leader removes itself.
            has_transferred = True
            caller.transfer_leader()
        elif leader and own in (peers or ()):
            status, reason = caller.send("DELETE", f"operator/raft/peer?address={quote(own, safe='')}")
            if status in api.REFUSED:
                reason += "; set CONSUL_HTTP_TOKEN to a token with operator:write"
                break
        time.sleep(PAUSE)
    raise Failure(f"{own} was not removed from the Raft peers: {reason or 'no leader was elected'}")
