"""Observe everything on which the guard's rules depend. Nothing is written.

A container may register a check that makes Consul fetch from either, and read the answer, so the guard closes both to
Consul's user unless they are needed. The text of the settings is searched, not their parsed values: a sign of use
counts in any key, in a file of variables, and in a file that does not parse.
"""

from __future__ import annotations

import os
import re
import time
from typing import NamedTuple

from host_program import state
from host_program.consul import access, account
from host_program.firewall import bridges, engines, interfaces, port_facts
from host_program.firewall.engines import texts
from host_program.settings import Host
from host_program.system import sockets, unit_files
from host_program.system.files import read_text

UNIT = "consul.service"
FILES = (
    "/etc/consul.d/*",
    # Without join.json, which has what RETRY_JOIN says.
    f"{state.CONSUL_BELOW}/[!j]*",
    f"{state.CONSUL_ABOVE}/[!j]*",
    "/etc/default/consul",
    "/etc/sysconfig/consul",
    f"/etc/systemd/system/{UNIT}.d/*",
)
# The file of HashiCorp's package has a commented example for each cloud.
COMMENT = r"(?m)^[ \t]*(#|;|//|/\*[^*\n]*\*/[ \t]*$).*"
# The command line names files that are not read here, so they may use anything.
ELSEWHERE = r"""-config-(dir|file)[= \t]+["']?/(etc/consul[^.\n]|etc/[^c\n]|[^e\n])"""
CLOUD = (
    # To join; as certificate authority or to log in to Vault; by a variable; by the address of the service.
    r"(?<![\w-])provider=",
    r'(ca_provider|type)"?[ \t]*[=:][ \t]*"(aws|azure|gcp)',
    r"(?<![a-z0-9])(aws|azure|google)_\w{0,200}=",
    r"169\.254\.(0\.23|1(69|70)\.)|fd00:(ec2|c1|100):|a9fe:a9fe",
)
API = (
    r'watches"?[ \t]*[=:{]',
    r'script_checks"?[ \t]*[=:][ \t]*"?true',
    r"""script-checks([^a-z0-9=-]|=["']?(t|1)|$)""",
    # Many units reload and stop Consul by its command.
    r'^[ \t]*Exec(Reload|Stop|Start).*consul"?[ \t]+(\\|reload|leave|members|info|operator|kv|lock|maint|join|event)',
)
# A container that had a port of the cluster this recently still counts: it may be restarting, or Docker is.
PUBLISHED_SECONDS = 600
# Two networks of Kubernetes hand packets from one interface to another, so routes do not show where one came from.
REDIRECTING = ("cilium_host", "bpfin.cali")


def find_consul_users(host: Host) -> tuple[int | None, int | None]:
    """Return the UID to restrict, and the UID of the agent; None where there is no such user.

    They differ if the unit names a user that is not known yet, such as one of a directory service.
    """
    unit = unit_files.load(host, host.built_in.consul_unit)
    name = unit.last("User") if unit else ""
    owner = _uid(host, account.CONSUL if name in {"", "root"} else name)
    return _uid(host, account.CONSUL) if owner is None else owner, owner


def settings_text(host: Host) -> str:
    """Return Consul's files and its unit, without comments."""
    unit = unit_files.load(host, UNIT)
    lines = [f"{entry.key}={entry.value}" for entry in (unit.entries if unit else ())]
    return re.sub(COMMENT, "", "\n".join((*texts(host, *FILES), *lines)))


def uses_cloud(host: Host, text: str) -> bool:
    """Return whether Consul needs the metadata service."""
    # Before Consul starts, root asks the cloud in its place (consul/rendering/autojoin.py).
    asks_itself = "provider=" in host.values["RETRY_JOIN"] and not state.CLOUD_SERVERS.exists(host)
    return asks_itself or _has_any(text, *CLOUD)


def uses_api(host: Host, text: str) -> bool:
    """Return whether Consul calls its own API, or another unit of its user may, such as its snapshot agent."""
    port, address = host.built_in.http_port, re.escape(host.built_in.address)
    calls = (rf"^[ \t]*Exec(Reload|Stop|Start).*:{port}", rf"https?://(localhost|127\.[0-9.]+|{address}):{port}")
    others = (read_text(host.path(f"/etc/systemd/system/{name}")) for name in unit_files.names(host) if name != UNIT)
    return _has_any(text, *API, *calls) or any(re.search(r'(?m)^User="?consul"?[ \t]*$', each) for each in others)


def _has_any(text: str, *patterns: str) -> bool:
    return any(re.search(each, text, re.IGNORECASE | re.MULTILINE | re.ASCII) for each in (ELSEWHERE, *patterns))


def _uid(host: Host, name: str) -> int | None:
    if name.isdecimal():
        return int(name)
    # The host's own file comes first, because it may be below a prefix.
    local = re.search(rf"(?m)^{re.escape(name)}:[^:\n]*:(\d+):", read_text(host.path("/etc/passwd")))
    if local:
        return int(local[1])
    found = account.find(name)
    return found.user if found else None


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
    uid, owner = (None, None) if is_existing else find_consul_users(host)
    text = "" if uid is None else settings_text(host)
    devices = ("all", *(each.name for each in present))
    return Facts(
        network=network,
        names=names,
        docker_answer=docker_answer,
        access=level,
        has_existing_consul=is_existing,
        uid=uid,
        owner=owner,
        uses_cloud=uses_cloud(host, text),
        uses_api=level not in access.WRITING and uses_api(host, text),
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
