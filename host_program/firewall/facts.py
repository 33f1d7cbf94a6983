"""Observe everything on which the guard's rules depend. Nothing is written."""

from __future__ import annotations

import os
import re
import time
from typing import NamedTuple

from host_program import state
from host_program.consul import access
from host_program.firewall import bridges, consul_needs, engines, interfaces, port_facts
from host_program.settings import Host
from host_program.system import sockets
from host_program.system.files import read_text

# A container that had a port of the cluster this recently still counts: it may be restarting, or Docker is.
PUBLISHED_SECONDS = 600
# Two networks of Kubernetes hand packets from one interface to another, so routes do not show where one came from.
REDIRECTING = ("cilium_host", "bpfin.cali")


class Facts(NamedTuple):
    """What the host is like."""

    network: interfaces.Network
    names: bridges.Names = bridges.Names()
    # The new text of state.DOCKER_BRIDGES, if Docker was asked.
    docker_answer: str = ""
    access: str = access.OPEN
    has_existing_consul: bool = False
    uid: int | None = None
    owner: int | None = None
    uses_cloud: bool = False
    uses_api: bool = False
    # Whether a container has a port of the cluster now, and the seconds since that was last recorded.
    is_published: bool = False
    published_age: float = PUBLISHED_SECONDS
    local_networks_only: bool = False
    is_refusing: bool = False
    is_container: bool = False
    redirects_packets: bool = False
    # The interfaces, or "all", that take packets with an address of this host as their source.
    accepting_local: frozenset[str] = frozenset()
    accepts_source_routes: bool = False
    names_listeners: bool = True
    ports: port_facts.PortFacts = port_facts.PortFacts()


def observe(host: Host, *, local_networks_only: bool | None = None) -> Facts:
    """Observe the host; ``local_networks_only`` is dnsmasq's new decision, if the caller has one."""
    if local_networks_only is None:
        local_networks_only = state.LOCAL_NETWORKS_ONLY.exists(host)
    network = interfaces.observe(with_ipv6_routes=local_networks_only)
    present, _ = bridges.survey(network, host.built_in.interface)
    names, docker_answer = engines.observe(host, present)
    level = _access_level(host)
    # A pre-existing Consul may use the cloud and its API in ways that are not seen here, so it is not restricted.
    is_existing = state.EXISTING_CONSUL.exists(host)
    uid, owner = (None, None) if is_existing else consul_needs.users(host)
    text = "" if uid is None else consul_needs.settings_text(host)
    devices = ("all", *(each.name for each in present))
    return Facts(
        network=network,
        names=names,
        docker_answer=docker_answer,
        access=level,
        has_existing_consul=is_existing,
        uid=uid,
        owner=owner,
        uses_cloud=consul_needs.uses_cloud(host, text),
        uses_api=level not in access.WRITING and consul_needs.uses_api(host, text),
        is_published=is_published(host),
        published_age=_published_age(host),
        local_networks_only=local_networks_only,
        is_refusing=state.REFUSED_CONTAINERS.exists(host),
        is_container=os.path.exists(host.path("/run/systemd/container")),
        redirects_packets=any(os.path.exists(host.path(f"/sys/class/net/{name}")) for name in REDIRECTING),
        accepting_local=frozenset(
            each for each in devices if _sysctl(host, f"net/ipv4/conf/{each}/accept_local") == "1"
        ),
        accepts_source_routes=_sysctl(host, "net/ipv4/conf/all/accept_source_route") != "0",
        names_listeners=_names_listeners(host),
        ports=port_facts.observe(host, network),
    )


def is_published(host: Host) -> bool:
    """Return whether root listens at the port of servers or of LAN gossip, as an engine does for a container.

    The host's own Consul does not run as root, and no container can open a port of the host by itself.
    """
    ports = [int(port) for port in host.built_in.cluster_ports.split()[:2]]
    return any(each.user == 0 and each.port in ports for each in sockets.read(host.root))


def uptime() -> int:
    """Return the seconds since the boot, because the clock may be set back."""
    return int(time.clock_gettime(time.CLOCK_BOOTTIME))


def _published_age(host: Host) -> float:
    try:
        return uptime() - int(state.CLUSTER_PORT_PUBLISHED.read(host))
    except ValueError:
        return PUBLISHED_SECONDS


def _access_level(host: Host) -> str:
    """Return the level of access; while its line is mistyped, the last valid one."""
    last_valid = "" if "CONSUL_ACCESS" in host.lines else state.LAST_ACCESS.read(host).strip()
    return last_valid or access.level(host)


def _names_listeners(host: Host) -> bool:
    """Return whether the kernel names the user of each listening socket.

    Before 5.14 it does not for Multipath TCP, by which programs in Go listen: https://go.dev/doc/go1.24#net
    """
    release = re.match(r"(\d+)\.(\d+)", _sysctl(host, "kernel/osrelease"))
    is_old = release is not None and (int(release[1]), int(release[2])) < (5, 14)
    return not (is_old and _sysctl(host, "net/mptcp/enabled") == "1")


def _sysctl(host: Host, name: str) -> str:
    return read_text(host.path(f"/proc/sys/{name}"), 100).strip()
