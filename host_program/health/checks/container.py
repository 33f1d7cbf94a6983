"""Check the item "container": DNS, and a connection to a service, from inside containers."""

from __future__ import annotations

from collections.abc import Iterator

from host_program import state
from host_program.health import postponed
from host_program.health.checks.guard import allow
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes import Facts
from host_program.health.probes.docker import Asked
from host_program.health.probes.reach import Reach
from host_program.settings import APPLY
from host_program.system.http import with_port
from host_program.system.output import shorten


def check(facts: Facts) -> Iterator[Finding]:
    """Check the answers; if Docker does not answer, the item "docker" reports it."""
    docker = facts.docker
    if not docker.is_answering:
        return
    if not facts.is_root:
        yield warn("only root can test from inside a container", "sudo consul-docker-host check")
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
    elif facts.reach and facts.reach.cut_off:
        yield _unreached(facts.reach)
    # The item "docker" reports a DNS that is postponed.
    elif facts.unresolving and not state.DOCKER_DNS_POSTPONED.exists(facts.host):
        yield _unresolving(facts)
    else:
        reached = f"; they reach the service {shorten(facts.reach.target.name)}" if facts.reach else ""
        names = " ".join(container.name for container in docker.asked)
        yield ok(f"tested from inside: {names}{reached}")


def _unresolving(facts: Facts) -> Finding:
    """Docker chooses a container's name servers at each start."""
    address, names = facts.host.built_in.address, " ".join(facts.unresolving)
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
        refused = broken(f"{text}: the guard refuses its DNS queries, because a firewall dropped them", APPLY)
        return postponed.mark(refused, facts.firewall)
    if guard and (guard.refused or guard.unknown):
        return broken(f"{text}: the guard blocks its bridge", allow(facts.host, guard.refused + guard.unknown))
    return broken(
        f"{text}, and no rule of iptables or nftables is known to drop its queries",
        f"nft list ruleset shows all rules; if the container's bridge {bridge} is missing in "
        f"consul_docker_host: {allow(facts.host, (bridge,))}",
    )
