"""Observe everything on which the guard's rules depend. Nothing is written."""

from __future__ import annotations

import os
import re
import time
from typing import NamedTuple

from host_program import state
from host_program.consul import access
from host_program.firewall import consul_user, interfaces, metadata, port_facts
from host_program.firewall.bridges import ENGINE_NAME, Bridge, Names, survey
from host_program.firewall.consul_user import ConsulUser
from host_program.settings import Host
from host_program.system import docker, sockets
from host_program.system.files import Prefixed, matching, read_text, read_texts

# A container that had a port of the cluster this recently still counts: it may be restarting, or Docker is.
PUBLISHED_SECONDS = 600
# Two networks of Kubernetes hand packets from one interface to another, so routes do not show where one came from.
REDIRECTING = ("cilium_host", "bpfin.cali")

# Where container engines name their bridges.
IN_JSON = r'"(?:bridge|network_interface)"\s*:\s*"([^"]*)"'
DOCKER_FILES = (docker.DAEMON_JSON, docker.SNAP_DAEMON_JSON)
PODMAN_FILES = "/etc/containers/networks/*.json"
# The interface of a macvlan network is not a bridge of containers.
PODMAN_BRIDGE = r'"driver"\s*:\s*"bridge"'
OTHER_FILES = {
    "/etc/cni/net.d/*.conf*": IN_JSON,
    "/opt/cni/config/*.conf*": IN_JSON,
    "/etc/nomad.d/*.hcl": r'(?m)^[ \t]*bridge_network_name\s*=\s*"([^"]*)"',
    "/etc/default/lxc-net": r'(?m)^LXC_BRIDGE="?([^"\n]*)"?$',
}
# Each network has a directory of its name there.
OTHER_DIRECTORIES = ("/var/lib/lxd/networks/*", "/var/lib/incus/networks/*", "/var/snap/lxd/common/lxd/networks/*")


class Kernel(NamedTuple):
    """What the kernel can tell of a packet; rules.py says what each value does."""

    has_veth_uplinks: bool
    checks_veth_sources: bool
    accepts_source_routes: bool
    names_listeners: bool


class Facts(NamedTuple):
    """What the host is like."""

    network: interfaces.Network
    names: Names
    # The new text of state.DOCKER_BRIDGES, if Docker was asked.
    docker_answer: str
    access: str
    has_existing_consul: bool
    consul_user: ConsulUser
    # Whether a container has a port of the cluster now, and the seconds since that was last recorded.
    is_published: bool
    published_age: float
    local_networks_only: bool
    is_refusing: bool
    # The interfaces, or "all", that take packets with an address of this host as their source.
    accepting_local: frozenset[str]
    kernel: Kernel
    ports: port_facts.PortFacts
    metadata: metadata.Metadata


def observe(host: Host, *, local_networks_only: bool | None = None) -> Facts:
    """Observe the host; ``local_networks_only`` is dnsmasq's new decision, if the caller has one."""
    if local_networks_only is None:
        local_networks_only = state.LOCAL_NETWORKS_ONLY.exists(host)
    network = interfaces.observe(with_ipv6_routes=local_networks_only)
    present, _ = survey(network, host.built_in.interface)
    names, docker_answer = _observe_engines(host, present)
    level = _access_level(host)
    is_existing = state.EXISTING_CONSUL.exists(host)
    devices = ("all", *(each.name for each in present))
    return Facts(
        network=network,
        names=names,
        docker_answer=docker_answer,
        access=level,
        has_existing_consul=is_existing,
        # A pre-existing Consul may use the cloud and its API in ways that are not seen here, so it is not restricted.
        consul_user=ConsulUser() if is_existing else consul_user.observe(host, level),
        is_published=is_published(host),
        published_age=_published_age(host),
        local_networks_only=local_networks_only,
        is_refusing=state.REFUSED_CONTAINERS.exists(host),
        accepting_local=frozenset(
            name for name in devices if _sysctl(host, f"net/ipv4/conf/{name}/accept_local") == "1"
        ),
        kernel=_observe_kernel(host),
        ports=port_facts.observe(host, network),
        metadata=metadata.observe(host, network),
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


def _observe_kernel(host: Host) -> Kernel:
    is_container = os.path.exists(host.path("/run/systemd/container"))
    redirects_packets = any(os.path.exists(host.path(f"/sys/class/net/{name}")) for name in REDIRECTING)
    release = re.match(r"(\d+)\.(\d+)", _sysctl(host, "kernel/osrelease"))
    is_old = release is not None and (int(release[1]), int(release[2])) < (5, 14)
    return Kernel(
        has_veth_uplinks=is_container,
        checks_veth_sources=not is_container and not redirects_packets,
        accepts_source_routes=_sysctl(host, "net/ipv4/conf/all/accept_source_route") != "0",
        # Before 5.14 it does not name the user of a listening socket for Multipath TCP, by which programs in Go listen:
        # https://go.dev/doc/go1.24#net
        names_listeners=not (is_old and _sysctl(host, "net/mptcp/enabled") == "1"),
    )


def _sysctl(host: Host, name: str) -> str:
    return read_text(host.path(f"/proc/sys/{name}"), 100).strip()


def _observe_engines(host: Prefixed, bridges: list[Bridge]) -> tuple[Names, str]:
    """Return what the engines call their bridges, and the new text of state.DOCKER_BRIDGES if Docker was asked."""
    unusual = [each for each in bridges if not ENGINE_NAME.fullmatch(each.name)]
    if not unusual:
        return Names(), ""
    podman = (text for text in read_texts(host, PODMAN_FILES) if re.search(PODMAN_BRIDGE, text))
    publishing = {name for text in (*read_texts(host, *DOCKER_FILES), *podman) for name in re.findall(IN_JSON, text)}
    routing = {os.path.basename(path) for path in matching(host, *OTHER_DIRECTORIES)}
    for files, pattern in OTHER_FILES.items():
        routing.update(name for text in read_texts(host, files) for name in re.findall(pattern, text))
    of_docker, answer = _named_by_docker(host, [each for each in unusual if each.name not in publishing | routing])
    return Names(frozenset(publishing | of_docker), frozenset(routing)), answer


def _named_by_docker(host: Prefixed, bridges: list[Bridge]) -> tuple[set[str], str]:
    """Ask Docker only if a bridge is new or an unnamed one has other ports, and once a minute if it does not answer.

    The first line of the file says what was there at the last request; the names follow.
    """
    asked, *lines = state.DOCKER_BRIDGES.read(host).splitlines() or [""]
    names = set(lines)
    silent = f"no answer {int(time.time() / 60)}"
    is_unchanged = asked in {_describe_bridges(bridges, names), silent}
    if not any(each.ports for each in bridges) or is_unchanged or not docker.may_ask():
        return names, ""
    answer = docker.bridge_names(host)
    names = names if answer is None else answer
    asked = silent if answer is None else _describe_bridges(bridges, names)
    return names, "".join(f"{line}\n" for line in (asked, *sorted(names)))


def _describe_bridges(bridges: list[Bridge], names: set[str]) -> str:
    return " ".join(f"{each.number}:{'' if each.name in names else ','.join(each.ports)}" for each in bridges)
