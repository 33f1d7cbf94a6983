"""Look at the interface, its address and the guard of the address."""

from __future__ import annotations

import os
import time
from typing import NamedTuple

from host_program import state
from host_program.consul import advertise
from host_program.consul.private_network import INNER
from host_program.firewall import nft, plan
from host_program.firewall.metadata import Metadata
from host_program.firewall.port_facts import PortFacts
from host_program.health.finding import Finding, warn
from host_program.health.probes import unapplied
from host_program.settings import LIBRARY, Host, read_built_in
from host_program.system.process import have, run

# The watch follows a new bridge or port within these pauses, also while it backs off.
CATCH_UP_PAUSES = (0.5, 1.0, 2.0)


class Network(NamedTuple):
    """Whether the interface exists and is up, and the interfaces that have the address.

    ``user`` is how another program uses the address, empty if none does. ``addresses`` are those of all interfaces.
    """

    is_there: bool
    is_up: bool
    holders: tuple[str, ...]
    user: str = ""
    addresses: tuple[str, ...] = ()


class Guard(NamedTuple):
    """Whether nft is installed, whether the guard's table is up to date, and the bridges of containers that it blocks.

    ``refused`` lead out of the host; ``unknown`` have containers of an engine that no file and no network of Docker
    names. ``missing`` are the parts of the table that the kernel or nft has refused. Containers on the bridges in
    ``open`` reach the servers of Consul on other hosts, or all containers for a reason in there: existing or published.
    Those on the bridges in ``stopped`` have tried and may not.
    ``is_refusing``: the guard refuses what containers ask, because a firewall dropped it.
    ``has_answered`` is false if the guard took too long, so that nothing is known about its table.
    """

    has_nft: bool
    is_current: bool
    refused: tuple[str, ...]
    unknown: tuple[str, ...] = ()
    has_answered: bool = True
    missing: tuple[str, ...] = ()
    open: tuple[str, ...] = ()
    stopped: tuple[str, ...] = ()
    is_refusing: bool = False
    ports: PortFacts = PortFacts()
    metadata: Metadata = Metadata()


def probe_network(host: Host) -> Network:
    """Look at the interface, and for the address on all interfaces."""
    link = run("ip", "-o", "link", "show", "dev", host.built_in.interface).out
    flags = link.partition("<")[2].partition(">")[0].split(",")
    addresses = run("ip", "-4", "-o", "address", "show", "to", f"{host.built_in.address}/32").out
    # With a network behind it, it is the gateway of containers, who reach this host there as well.
    lines = [line.split() for line in addresses.splitlines() if f" {host.built_in.address}/32 " in line]
    holders = tuple(line[1] for line in lines)
    if os.path.exists(host.path(state.OTHER_LINK)):
        # The administrator's own interface may have the address as well: see the script "link".
        theirs = read_built_in(host.root).interface
        holders = tuple(name for name in holders if name != theirs)
    user = run(f"{host.path(LIBRARY)}/link", "user").out.strip()
    # Docker's own networks may have any addresses.
    every = tuple(address for name, address in advertise.listed() if not INNER.match(name))
    return Network(is_there=bool(link.strip()), is_up="UP" in flags, holders=holders, user=user, addresses=every)


def probe_guard(host: Host) -> Guard:
    """Compare the guard's tables with the wanted ones, which only root can."""
    if not have("nft"):
        return Guard(has_nft=False, is_current=False, refused=())
    made = _plan_applied(host)
    for pause in CATCH_UP_PAUSES:
        if made.comparison.is_current or not made.comparison.has_answered or not nft.exists("ip"):
            break
        time.sleep(0 if host.root else pause)
        made = _plan_applied(host)
    return Guard(
        has_nft=True,
        is_current=made.comparison.is_current,
        refused=made.refused,
        unknown=made.unknown,
        has_answered=made.comparison.has_answered,
        missing=made.missing,
        open=made.open,
        stopped=made.comparison.stopped,
        is_refusing=made.policy.is_refusing,
        ports=made.policy.ports,
        metadata=made.policy.metadata,
    )


def _plan_applied(host: Host) -> plan.Plan:
    made = plan.make(host)
    # The item "settings" reports a change that is not applied yet.
    if not made.comparison.is_current and not host.problems and unapplied.keys(host):
        return plan.make(unapplied.applied(host))
    return made


def find_conflict(address: str, network: Network) -> Finding | None:
    """Return a finding if another program of this host uses the address, or a network that has it."""
    if not network.user:
        return None
    effect = "and would have no connections" if "may get it" in network.user else "which may stop working"
    return warn(
        f"{address} is used twice: {network.user}, {effect}",
        "give that network other addresses, or build the package with another link.address",
    )
