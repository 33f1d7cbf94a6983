"""Keep a copy of this host's disk from being taken for the host.

Consul stores a node's ID in its data directory, and two agents with one ID or one name replace each other's services.
Each start records the machine, the node's name and its address. A disk counts as copied only on another machine that
also has another name or address, so a renamed host, a new address or a new network card alone change nothing.
"""

from __future__ import annotations

import json
import os
from typing import NamedTuple

from host_program import state
from host_program.consul import advertise
from host_program.consul.config.effective import Effective
from host_program.consul.stored import data
from host_program.settings import SET, Host
from host_program.system.changes import execute, optional, write
from host_program.system.files import read_text
from host_program.system.http import with_port
from host_program.system.output import PROGRAM, warn


class Identity(NamedTuple):
    """The machine ID with the uplink's MAC address, the node's name and address, and why this copy stays out."""

    machine: str
    name: str
    address: str
    refusal: str = ""


def settle(host: Host, config: Effective) -> str:
    """Give a copy its own ID before Consul starts; return why Consul must not start, or else nothing."""
    place, former = data.directory(host, config), recorded(host)
    if not place or state.EXISTING_CONSUL.exists(host):
        return ""
    network = advertise.Network(host)
    now = observe(host, config, network)
    if former and former != now and os.path.exists(host.path(f"{place}/{data.NODE_ID}")):
        is_moved = former.machine != now.machine and bool(former.address) and not network.has(former.address)
        if refusal := _follow(host, config, former, now, is_moved=is_moved):
            now = former._replace(refusal=refusal)
    if now != former:
        execute(optional(write(host, "consul", state.CONSUL_IDENTITY, json.dumps(now._asdict()).encode(), mode=0o644)))
    return now.refusal


def recorded(host: Host) -> Identity | None:
    """Return the identity with which Consul started last; None if that is unknown."""
    try:
        stored = json.loads(state.CONSUL_IDENTITY.read(host))
        return Identity(*(str(stored[field]) for field in Identity._fields))
    except (ValueError, KeyError, TypeError):
        return None


def remedy() -> str:
    """Return what to do with a copy that stays out."""
    return (
        f"give a client another host name, or: {SET} NODE_NAME=NAME; on a server: {PROGRAM} leave, then join again;"
        f" if the original is gone for good: rm {state.CONSUL_IDENTITY}"
    )


def observe(host: Host, config: Effective, network: advertise.Network) -> Identity:
    """Return the identity with which Consul would start now."""
    card = read_text(host.path(f"/sys/class/net/{network.default_interface}/address")).strip()
    return Identity(
        machine=f"{read_text(host.path('/etc/machine-id')).strip()} {card}",
        name=config.config.text("node_name") or os.uname().nodename,
        address=state.CONSUL_ADDRESS.read(host).strip() or host.fixed_address or network.default_address,
    )


def _follow(host: Host, config: Effective, former: Identity, now: Identity, *, is_moved: bool) -> str:
    """Remove what belongs to the former identity; return why that is not enough, or else nothing."""
    place = data.directory(host, config)
    is_renamed, is_server = former.name != now.name, data.was_server(host, place)
    has_peers = data.may_have_peers(host, place)
    is_idle = not (has_peers or config.get("retry_join"))
    if not is_server and former.machine != now.machine and (is_renamed or (is_moved and is_idle)):
        data.remove(host, place, data.NODE_ID)
        warn(f"this disk is a copy of that of {former.name}, so Consul gets a new node ID")
    # The original may be down for a moment, so a copy that was recognised once stays out.
    elif is_moved and (former.refusal or (is_renamed and has_peers) or _answers(config, former.address)):
        role = "server" if is_server else "client"
        return f"this disk is a copy of that of the {role} {former.name} at {former.address}"
    if is_renamed and not has_peers:
        # Its former name would look like another member.
        data.remove(host, place, data.SNAPSHOT)
    return ""


def _answers(config: Effective, address: str) -> bool:
    from host_program.consul.quorum import is_listening  # noqa: PLC0415 - an ordinary start does not need it

    return is_listening(with_port(address, config.config.number("ports.serf_lan", 8301)))
