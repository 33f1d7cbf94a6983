"""Check the item "guard": the rules that block access to the address from the network."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.firewall import members, metadata, port_facts
from host_program.health.checks.reasons import with_complaint
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, needs_root, ok, starting, warn
from host_program.health.probes.network import Guard
from host_program.settings import FILE, SET, Host
from host_program.system import systemd
from host_program.system.output import shorten

RESTART = "systemctl restart consul-docker-host-guard"
# What a part of the table that is missing leaves open, and to whom.
OPEN = {
    "metadata": "checks that containers register reach the cloud's credentials, and while Consul is stopped, a local "
    "user can answer in its place",
    "forged": "a container can direct answers to another host, answer in a name server's place, and read a server's "
    "gossip key",
    "options": "the network reaches the address with source routes, and 127.0.0.1 with route_localnet",
    "connections": "a container that keeps 20 connections to dnsmasq open ends the answers by TCP for all others",
    "gateways": "a container can take the host's place for others on its bridge, and gets their DNS queries and tokens",
    "questions": "a container that floods dnsmasq with queries keeps all others from resolving names",
    "applications": "other networks and public addresses reach the private ports of applications",
}

# Why all containers reach agents on other hosts.
REASONS = {
    "living": ", because Consul ran before this package",
    "published": ", because root listens at a port of the cluster, as Docker does for a container",
}


def check(facts: Facts) -> Iterator[Finding]:
    """Check the rules, and name what an upgrade has left open."""
    if facts.guard and facts.host.built_in.guard:
        yield from _of_former_defaults(facts.host, facts.guard)
    yield from _of_rules(facts)


def _of_former_defaults(host: Host, guard: Guard) -> Iterator[Finding]:
    """Warn only where the item "exposure" did, because an upgrade must not make a healthy host fail its monitoring."""
    if guard.ports.former:
        ports = (
            f"{name}: {port.name}" for name in port_facts.recorded(host) for port in port_facts.former_ports(host, name)
        )
        text = f"public addresses may still reach private ports, as before the upgrade ({shorten(', '.join(ports))})"
        remedy = f"put 0.0.0.0: before each port that has such callers, and then run: {SET} FORMER_PORTS=closed"
        is_public = not all(members.PRIVATE.match(address) for _, address in guard.ports.entrances)
        yield warn(text, remedy) if is_public else ok(f"{text}; {remedy}")
    if networks := ", ".join(name for name, _ in guard.metadata.kept_networks):
        yield ok(
            f"containers on {shorten(networks)} may still read the join token with the instance's role, as before the"
            f" upgrade; unless they need the cloud's metadata service, run: {SET} {metadata.KEY}=closed"
        )


def _of_rules(facts: Facts) -> Iterator[Finding]:
    """Check the rules; without them the kernel accepts packets for the address on any interface."""
    address = facts.host.built_in.address
    guard = facts.guard
    is_failed = facts.unit(systemd.GUARD).active == "failed"
    failure = with_complaint("consul-docker-host-guard failed", facts, systemd.GUARD) if is_failed else ""
    if not facts.host.built_in.guard:
        yield warn("disabled: anyone who can reach this host can use Consul and DNS", "build with guard.enabled = true")
    elif guard is None:
        yield needs_root()
    elif not guard.has_nft:
        reason = f"nft is not installed: {address} is reachable from the network"
        yield broken(reason, f"install nftables, then: {RESTART}")
    elif not guard.has_answered:
        yield warn("nft did not answer in time, so the rules are unknown", "run the check again")
    elif not guard.is_current:
        yield _of_wrong_rules(facts, failure)
    elif guard.refused:
        yield warn(
            f"{' '.join(guard.refused)} is connected to the network: its containers are blocked",
            allow(facts.host, guard.refused),
        )
    elif guard.unknown:
        yield warn(
            f"{' '.join(guard.unknown)} has containers, but no container engine names it: they are blocked",
            allow(facts.host, guard.unknown),
        )
    elif guard.missing:
        parts = "; ".join(OPEN[part] for part in OPEN if part in guard.missing)
        yield warn(
            f"this kernel or nft refuses a part of the rules: {parts}",
            f"update the kernel and nftables, then: {RESTART}",
        )
    elif is_failed:
        yield warn(f"in place, but {failure}", RESTART)
    else:
        yield ok(f"only this host and its containers can reach {address}{servers(facts.host, guard)}")


def _of_wrong_rules(facts: Facts, failure: str) -> Finding:
    if facts.unit(systemd.GUARD).has_job:
        return starting("its rules are about to be loaded")
    return broken(f"{facts.host.built_in.address} is reachable from the network{failure and f': {failure}'}", RESTART)


def servers(host: Host, guard: Guard) -> str:
    """Return which containers reach the ports of Consul's agents on other hosts, and which have tried and may not."""
    ports = f"the cluster's ports ({', '.join(host.built_in.cluster_ports.split())}) of other hosts"
    text = ""
    if guard.open:
        reason = REASONS.get(guard.open[0], "")
        names = "" if reason else f" on {' '.join(guard.open)}"
        text = f"; containers{names} reach {ports}{reason}"
    if guard.stopped:
        names = " ".join(guard.stopped)
        text += f"; containers on {names} tried to reach {ports}, which only BRIDGES in {FILE} allows"
    return text


def allow(host: Host, bridges: tuple[str, ...]) -> str:
    """Return the remedy that allows the bridges."""
    names = " ".join([*host.values["BRIDGES"].split(), *bridges])
    return f"{SET} BRIDGES='{names}'"
