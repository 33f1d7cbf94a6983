"""Check the item "exposure": what listens at a public address; it is listed only if something does."""

from __future__ import annotations

import re
from collections.abc import Iterator

from host_program.consul.private_network import PRIVATE
from host_program.containers import docker_bind
from host_program.health.facts import Facts
from host_program.health.finding import Finding, ok, warn
from host_program.settings import SET
from host_program.system.output import shorten

# A published port, or a range, as `docker ps` prints it.
BINDING = re.compile(r"(?:^| )\[?([0-9a-f.:]+?)\]?:([0-9]+)(?:-([0-9]+))?->[0-9-]+/(\w+)")
EVERY = {"0.0.0.0", "::"}  # noqa: S104 - nothing is bound


def check(facts: Facts) -> Iterator[Finding]:
    """Warn of what is public by default, and list what somebody has put at a public address."""
    public = [address for address in facts.network.addresses if _is_public(address)]
    advertised, bound = facts.consul.agent.advertised, docker_bind.address(facts.host)
    if bound and advertised and bound != advertised:
        yield warn(f"Docker publishes ports at {bound}, but this host advertises {advertised}", docker_bind.ON)
    if at := _reached(facts.consul.agent.itself.text("DebugConfig", "BindAddr") or advertised, public):
        text = f"Consul listens for other hosts at the public address {at}"
        remedy = f"{SET} HOST_INTERFACE=NAME (a private network's); or, behind a firewall: {SET} HOST_IP={at}"
        yield ok(f"{text}, as HOST_IP sets") if facts.host.fixed_address == at else warn(text, remedy)
    by_default, chosen = _ports(facts, public)
    if by_default:
        yield warn(
            f"services are open at a public address, past ufw and firewalld: {shorten(', '.join(by_default))}",
            _pending(facts) if bound else f"{docker_bind.ON}; or name the address of a port that is meant to be public",
        )
    if chosen:
        yield ok(f"published at a public address on purpose: {shorten(', '.join(chosen))}")


def _pending(facts: Facts) -> str:
    return (
        f"docker-bind takes effect when {docker_bind.restart(facts.host)}; then recreate your own networks:"
        " docker compose down && docker compose up -d"
    )


def _ports(facts: Facts, public: list[str]) -> tuple[list[str], list[str]]:
    """Return the registered ports at a public address: those bound to every address, and those bound to that one."""
    registered = facts.published.ports if facts.published else frozenset()
    guard = facts.guard if facts.guard and facts.guard.is_current and not facts.guard.missing else None
    by_default: dict[tuple[str, str], str] = {}
    chosen: dict[tuple[str, str], str] = {}
    for container in facts.docker.containers if public else ():
        for address, first, last, protocol in BINDING.findall(container.ports):
            reachable = (each for each in public if not (guard and guard.ports.closes(each, protocol, int(first))))
            at = _reached(address, [each for each in reachable if (":" in each) == (":" in address)])
            if at and not registered.isdisjoint(range(int(first), int(last or first) + 1)):
                (by_default if address in EVERY else chosen).setdefault((container.name, first), at)
    return _listed(by_default), _listed(chosen)


def _listed(found: dict[tuple[str, str], str]) -> list[str]:
    return [f"{name} at {at} port {port}" for (name, port), at in sorted(found.items())]


def _reached(bound: str, public: list[str]) -> str:
    """Return a public address at which a socket with this address is reached; empty if there is none."""
    return "".join(public[:1]) if bound in EVERY else bound if bound in public else ""


def _is_public(address: str) -> bool:
    if PRIVATE.match(address) or address.startswith(("127.", "::1", "fe80:", "fd")):
        return False
    import ipaddress  # noqa: PLC0415 - most hosts have no other address, and importing it takes time

    return ipaddress.ip_address(address).is_global
