"""Check the item "container": DNS, and a connection to a service, from inside containers."""

from __future__ import annotations

import socket
from collections.abc import Iterator, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple

from host_program import state
from host_program.dns import resolv_conf
from host_program.firewall.trace.result import Blocked
from host_program.health.checks import reasons
from host_program.health.checks.guard import allow
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, needs_root, ok, warn
from host_program.health.probes.docker import Asked, Docker, has_ended
from host_program.health.probes.published import Target
from host_program.settings import APPLY, Host, is_address
from host_program.system import dns_client, netns
from host_program.system.files import read_text
from host_program.system.http import with_port
from host_program.system.output import shorten
from host_program.system.process import timeout_factor
from host_program.system.sockets import is_local
from host_program.system.threads import for_each, start_thread

# Longer than the first repetition of a lost SYN.
CONNECT_SECONDS = 1.5
# The container can write to the file.
RESOLV_CONF_LIMIT = 65536
AT_ONCE = 25
SECONDS = 5.0


class Reach(NamedTuple):
    """The service that was tried; a container that does not reach it although the host does, and the rule for that."""

    target: Target
    cut_off: str = ""
    blocked: Blocked = Blocked()


def probe_reach(host: Host, asked: Sequence[Asked], targets: Sequence[Target]) -> Reach | None:
    """Try one service from each container; None if there is none that the host itself reaches."""
    target = next((each for each in targets if is_local(each.address)), None)
    if target is None or host.root:
        return None

    def connects() -> bool:
        try:
            socket.create_connection((target.address, target.port), CONNECT_SECONDS * timeout_factor()).close()
        except OSError:
            return False
        return True

    def start(container: Asked) -> Future[bool | None]:
        return start_thread(lambda: netns.inside(f"/proc/{container.process}/ns/net", connects))

    tried = [(container, start(container)) for container in asked]
    failed = next((container for container, result in tried if result.result() is False), None)
    if failed is None:
        return Reach(target)
    if not connects() or has_ended(failed.name, failed.process):
        return None
    from host_program.firewall.trace import drops  # noqa: PLC0415 - a healthy host does not need it

    return Reach(target, failed.name, drops.look_at_service(host, failed.address, target.address, target.port))


def probe_resolving(host: Host, engine: Docker, name: str) -> tuple[str, ...]:
    """Return the containers that do not find a name that the host finds; a site's server may forward to Consul."""
    failing: list[str] = []

    def test(container: dict[str, Any]) -> None:
        replies = (dns_client.resolve(server, 53, name) for server in _servers(host, container))
        network = host.path(f"/proc/{container['State']['Pid']}/ns/net")
        is_found = netns.inside(network, lambda: next((each.is_known for each in replies if each), False))
        # The container may have ended meanwhile.
        if is_found is False and netns.inside(network, lambda: True):
            failing.append(str(container["Name"]).lstrip("/"))

    for_each(test, [each for each in engine.described if _servers(host, each)], at_once=AT_ONCE, seconds=SECONDS)
    return tuple(sorted(failing))


def _servers(host: Host, container: dict[str, Any]) -> list[str]:
    """Return the name servers that Docker has chosen for a container; none if ours is among them.

    This reads the file that Docker wrote for the container, because the container's own /etc/resolv.conf may be a pipe
    or a link into the host. In a user-defined network, Docker's own server names ours in a comment of that file.
    """
    mounted = (each.get("Destination") for each in container.get("Mounts") or ())
    if container.get("HostConfig", {}).get("Dns") or "/etc/resolv.conf" in mounted:
        return []
    text = read_text(host.path(str(container.get("ResolvConfPath") or "")), RESOLV_CONF_LIMIT)
    return [] if host.built_in.address in text else list(filter(is_address, resolv_conf.servers(text)))[:3]


def check(facts: Facts) -> Iterator[Finding]:
    """Check the answers; if Docker does not answer, the item "docker" reports it."""
    docker = facts.docker
    if not docker.is_answering:
        return
    if not facts.is_root:
        yield needs_root("test from inside a container")
    elif docker.has_stopped:
        yield warn(
            "Docker stopped answering, so no container was tested",
            "run the check again; if it still fails: journalctl -u docker",
        )
    elif docker.askable and not facts.has_dns:
        yield warn("skipped: the host itself gets no answer", 'fix "dnsmasq" first')
    elif docker.ended and not docker.asked:
        yield ok(f"{docker.ended[0]} has ended or restarted during the test, so no container was tested")
    elif not docker.asked:
        yield ok("there is no container on a bridge network to test from")
    elif not docker.are_answered:
        yield _cut_off(facts, docker.asked[-1])
    else:
        yield _check_answered(facts, docker.asked)


def _check_answered(facts: Facts, asked: Sequence[Asked]) -> Finding:
    """Test a connection to a service, and the containers' own name servers, once our address has answered them."""
    host, dnsmasq = facts.host, facts.dnsmasq
    reach = probe_reach(host, asked, facts.published.targets) if facts.published else None
    if reach and reach.cut_off:
        return _unreached(reach)
    # The item "docker" reports a DNS that is postponed.
    may_resolve = dnsmasq.is_finding and not state.DOCKER_DNS_POSTPONED.exists(host)
    if may_resolve and (failing := probe_resolving(host, facts.docker, dnsmasq.name)):
        return _unresolving(facts, failing)
    reached = f"; they reach the service {shorten(reach.target.name)}" if reach else ""
    return ok(f"tested from inside: {' '.join(container.name for container in asked)}{reached}")


def _unresolving(facts: Facts, failing: Sequence[str]) -> Finding:
    """Docker chooses a container's name servers at each start."""
    address, names = facts.host.built_in.address, " ".join(failing)
    engine = "podman" if facts.docker.engine.is_podman else "docker"
    remedy = f"{engine} restart {names}; if that does not help, recreate them with --dns {address}"
    return warn(f"cannot resolve Consul's names, because they do not use {address}: {shorten(names)}", remedy)


def _unreached(reach: Reach) -> Finding:
    name, address, port = reach.target
    text = f"{reach.cut_off} cannot connect to this host's service {shorten(name)} at {with_port(address, port)}"
    if reach.blocked.is_blocked:
        return warn(f"{text}: {reach.blocked.reason}", reach.blocked.remedy)
    return warn(
        f"{text}, although the host can, and no rule for incoming packets is known to drop it",
        "see the chain FORWARD in nft list ruleset; with userland-proxy off, a network with icc=false drops it",
    )


def _cut_off(facts: Facts, asked: Asked) -> Finding:
    address, blocked = facts.host.built_in.address, facts.firewall.containers
    at = f"{address}:{facts.host.built_in.http_port}" if asked.lacks_api else address
    text = f"{asked.name} gets no answer from {at}, but the host does"
    bridge = blocked.interface
    guard = facts.guard
    if guard and bridge in {*guard.refused, *guard.unknown}:
        return broken(f"{text}: the guard blocks its bridge {bridge}", allow(facts.host, (bridge,)))
    again = f", then: {APPLY}" if guard and guard.is_refusing else ""
    if blocked.is_blocked:
        return broken(f"{text}: {blocked.reason}", f"{blocked.remedy}{again}")
    if again:
        reason = "the guard refuses its DNS queries, because a firewall dropped them"
        return broken(f"{text}: {reason}", APPLY, reasons.postponed_code(facts))
    if guard and (guard.refused or guard.unknown):
        return broken(f"{text}: the guard blocks its bridge", allow(facts.host, guard.refused + guard.unknown))
    return broken(
        f"{text}, and no rule of iptables or nftables is known to drop its queries",
        f"nft list ruleset shows all rules; if the container's bridge {bridge} is missing in "
        f"consul_docker_host: {allow(facts.host, (bridge,))}",
    )
