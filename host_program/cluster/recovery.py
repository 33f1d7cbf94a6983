"""Make a surviving server the only voter of a cluster that has lost its quorum.

https://developer.hashicorp.com/consul/tutorials/operate-consul/recovery-outage
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable
from urllib.parse import quote

from host_program.cluster import activate, peers, preconditions, snapshot, store
from host_program.consul import quorum
from host_program.consul.api import Client
from host_program.consul.config import effective
from host_program.consul.outage import servers
from host_program.consul.stored import data
from host_program.settings import Host
from host_program.system.files import write_private
from host_program.system.output import PROGRAM, Failure, say, shorten
from host_program.system.process import wait_until

LEADER_SECONDS = 120


def recover(host: Host, confirm: Callable[[str], None]) -> None:
    """Copy Raft's data, and restart Consul with itself as the only peer."""
    preconditions.require_running(host)
    _require_no_leader_elsewhere(host)
    agent = snapshot.own_api(host)
    itself = snapshot.describe(agent)
    own = quorum.raft_address(itself.pick("Member"))
    directory = data.directory(host, effective.read(host))
    lost = _lost_servers(agent, own)
    if not data.was_server(host, directory):
        raise Failure(f"{directory}/raft does not exist, and nothing is changed; use {PROGRAM} restore")
    confirm(
        f"This server becomes the only one. The others ({', '.join(lost) or 'none'}) must be lost for good, and"
        " writes that only they have received are lost with them. If only the network to them is down, they may still"
        f" have a leader: find that out first, with {PROGRAM} check on each of them."
    )
    # After its restart the agent no longer knows them, and the clients would try to reach them for days.
    for member in agent.read("agent/members").entries:
        if quorum.raft_address(member) in lost:
            agent.send("PUT", f"agent/force-leave/{quote(member['Name'], safe='')}")
    activate.control_consul(host, "stop")
    try:
        say(f"Raft's data is copied to {_copy(host, directory)}; remove that when the cluster works.")
        voters = [{"id": itself.text("Config", "NodeID"), "address": own, "non_voter": False}]
        path = host.path(f"{directory}/raft/peers.json")
        write_private(path, json.dumps(voters).encode(), group=-1, mode=0o644, is_synced=True)
    finally:
        activate.control_consul(host, "start")
    if not wait_until(lambda: snapshot.has_leader(host), LEADER_SECONDS):
        raise Failure(f"this server has not become the leader; see journalctl -u {host.built_in.consul_unit}")
    if host.member and peers.refresh(host):
        activate.reload_consul(host)
    say(
        "The cluster works again, with this host as its only server. Add new servers now.",
        "A lost server must not come back with its data. If one starts again, keep it off the network and run there:",
        f"  {PROGRAM} leave",
    )


def _require_no_leader_elsewhere(host: Host) -> None:
    """Raise Failure if the cluster works without this host. This needs no token, which such a host may not verify."""
    if leading := servers.find_leading(host, effective.read(host)):
        raise Failure(
            f"the server {leading[0]} has a leader, so there is nothing to recover; if this host has none,"
            f" {PROGRAM} check reports why"
        )


def _lost_servers(agent: Client, own: str) -> list[str]:
    """Return the addresses of the other servers; raise Failure unless this one is the only survivor."""
    if not own:
        raise Failure("this host is a client, and nothing is changed; run this on a surviving server")
    if leader := agent.read("status/leader").text():
        raise Failure(f"the cluster has a leader, {leader}, so there is nothing to recover")
    known = [str(each) for each in agent.items("status/peers")]
    if not known:
        raise Failure(f"this server has never been in a cluster, so there is nothing to recover; see {PROGRAM} check")
    others = sorted(set(known) - {own})
    # Its log may differ from this one's.
    if running := [each for each in others if quorum.is_listening(each)]:
        raise Failure(
            f"another server still runs ({shorten(', '.join(running))}), and nothing is changed; keep the one with the"
            f" highest last_log_index in `consul info`, and first run on the others: {PROGRAM} leave"
        )
    return others


def _copy(host: Host, directory: str) -> str:
    copy = store.new_directory(host, f"{directory}/before-recover")
    try:
        shutil.copytree(host.path(f"{directory}/raft"), host.path(f"{copy}/raft"), symlinks=True)
    except OSError as error:
        shutil.rmtree(host.path(copy), ignore_errors=True)
        raise Failure(f"{directory}/raft cannot be copied, and is unchanged: {shorten(str(error))}") from None
    return copy
