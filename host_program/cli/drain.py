"""The commands "drain" and "undrain": take this host or some containers out of DNS, and put them back."""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from typing import Any

from host_program.cli.confirm import confirm
from host_program.cluster import store
from host_program.consul import api, quorum, releases
from host_program.consul.admin import maintenance
from host_program.consul.restarting import turn
from host_program.consul.secret_files import MANAGEMENT
from host_program.containers import drain as draining
from host_program.containers.drain import Node
from host_program.health.probes import servers
from host_program.settings import Host
from host_program.system.output import PROGRAM, say, say_json, shorten
from host_program.system.process import wait_until

HAND_OVER_SECONDS = 10.0


def drain(host: Host, *, containers: Sequence[str] = (), yes: bool = False, json: bool = False) -> int:
    """Begin the maintenance, and return when consumers have had DRAIN_SECONDS to notice it."""
    store.require_root(host, "drain")
    node = draining.read_node(host)
    services = draining.services_of(node, containers) if containers else sorted(node.services)
    targets = services if containers else [""]
    last = draining.last_instances(node, services)
    if last:
        names = shorten(" ".join(last))
        confirm(f"No other healthy instance is known, so these names leave DNS: {names}", assume_yes=yes)
    present = {each.service: each for each in maintenance.read(host, node.place)}
    for ident in targets:
        if ident not in present:
            maintenance.switch(host, node.place, ident, is_on=True)
    draining.wait_for_catalogue(node, targets, is_on=True)
    # Also after an earlier drain, which may have been interrupted.
    seconds = int(host.values["DRAIN_SECONDS"]) if services else 0
    end = time.monotonic() + seconds
    server = _prepare_server(node) if not containers and node.itself.pick("Config", "Server") else None
    time.sleep(max(end - time.monotonic(), 0.0))
    foreign = [each for ident, each in present.items() if ident in targets and not each.is_ours]
    if json:
        result = {"host": not containers, "services": services, "last_instances": last, "waited_seconds": seconds}
        say_json({"version": 1, **result, "server": server, "maintenance": _as_json(node)})
        return 0
    back = " ".join((PROGRAM, "undrain", *containers))
    say(f"Out of DNS: {' '.join(map(shorten, services)) if containers else 'this host'}. To put it back: {back}")
    say(*_left_alone(foreign), *(_server_lines(server) if server else ()))
    return 0


def undrain(host: Host, *, containers: Sequence[str] = (), json: bool = False) -> int:
    """End our maintenance of these containers, or else all of it, and return when the catalogue shows that."""
    store.require_root(host, "undrain")
    node = draining.read_node(host)
    chosen = draining.services_of(node, containers) if containers else None
    found = maintenance.read(host, node.place)
    ours = [each for each in found if each.is_ours and (chosen is None or each.service in chosen)]
    for each in ours:
        maintenance.switch(host, node.place, each.service, is_on=False)
    if ours:
        draining.wait_for_catalogue(node, [each.service for each in ours], is_on=False)
    if json:
        services = [each.service for each in ours if each.service]
        say_json({"version": 1, "host": len(services) < len(ours), "services": services, "maintenance": _as_json(node)})
        return 0
    say(f"Undrained: {' '.join(each.subject for each in ours)}" if ours else "Nothing was drained.")
    say(*_left_alone(each for each in found if not each.is_ours))
    if any(each.is_ours and not each.service and each not in ours for each in found):
        say(f"The whole host is still drained: {PROGRAM} undrain")
    return 0


def _as_json(node: Node) -> list[dict[str, Any]]:
    found = maintenance.read(node.host, node.place)
    return [{"service": each.service, "reason": shorten(each.reason), "is_drain": each.is_ours} for each in found]


def _left_alone(foreign: Iterable[maintenance.Maintenance]) -> list[str]:
    return [f"Left alone: {each.subject} is in another maintenance: {shorten(each.reason)}" for each in foreign]


def _prepare_server(node: Node) -> dict[str, Any]:
    """Let another server lead, and return what a reboot of this one means for the cluster."""
    host, own = node.host, quorum.raft_address(node.itself.pick("Member"))

    def leads() -> bool:
        return api.ask(host, "status/leader", at=node.place).text() == own

    peers = [str(each) for each in node.ask("status/peers") or ()]
    needed = servers.compare(peers, node.ask("agent/members"), node.itself).quorum
    others = sum(quorum.is_listening(each) for each in peers if each != own)
    can_hand_over = releases.has(node.itself.text("Config", "Version"), releases.TRANSFER_LEADER)
    was_leader = leads()
    if was_leader and others and can_hand_over:
        turn.hand_over(host, node.itself, api.read_token(host, MANAGEMENT) or None)
        wait_until(lambda: not leads(), HAND_OVER_SECONDS, draining.PAUSE)
    return {
        "was_leader": was_leader,
        "is_leader": leads(),
        "can_hand_over": can_hand_over,
        "other_servers_up": others,
        "quorum": needed,
        "quorum_survives_reboot": others >= needed,
    }


def _server_lines(server: dict[str, Any]) -> list[str]:
    counted = f"a leader needs {server['quorum']} of the servers; others that are up: {server['other_servers_up']}"
    if not server["quorum_survives_reboot"]:
        return [f"The quorum does NOT survive a reboot of this server: {counted}."]
    lines = [f"The quorum survives a reboot of this server: {counted}."]
    if server["is_leader"]:
        remedy = releases.upgrade_for(releases.TRANSFER_LEADER)
        remedy = f"under ACLs, handing over needs {MANAGEMENT}" if server["can_hand_over"] else remedy
        lines.append(f"It still leads, so its reboot causes an election; {remedy}.")
    elif server["was_leader"]:
        lines.append("Another server leads now.")
    return lines
