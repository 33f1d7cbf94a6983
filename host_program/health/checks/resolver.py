"""Check the item "resolver": the host's own programs resolve Consul's names."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.dns.mode import Mode, Owner
from host_program.health.checks import reasons
from host_program.health.facts import Facts
from host_program.health.finding import Finding, ok, warn
from host_program.health.probes import names
from host_program.settings import APPLY, SET

# How a program that insists on its own resolv.conf leaves it to the host. Its server goes on answering for its names.
INSISTING = {
    Owner.TAILSCALE: "tailscale set --accept-dns=false; if this host needs the names of the tailnet, put "
    "server=/ts.net/100.100.100.100",
    Owner.NETBIRD: "netbird up --disable-dns; if this host needs the names of NetBird's network, put "
    "server=/DOMAIN/ADDRESS with its domain and its name server",
}


def check(facts: Facts) -> Iterator[Finding]:
    """Check whether the host finds Consul by name."""
    way = facts.resolver.way
    if facts.resolver.is_finding is None:
        silence = "does not answer" if facts.consul.reply is None else f"does not know {facts.consul_name}"
        yield warn(f"{way}; skipped: Consul's DNS {silence}", 'fix "dns" first')
    elif facts.resolver.is_finding:
        yield ok(way)
    else:
        reason, remedy = _why_not_found(facts)
        code = reasons.postponed_code(facts) if facts.resolver.decision.cause == "firewall" else ""
        yield warn(f"{facts.consul_name} is not found: {reason}", remedy, code)


def _why_not_found(facts: Facts) -> tuple[str, str]:
    """Return the reason and the remedy."""
    way, decision, address = facts.resolver.way, facts.resolver.decision, facts.host.built_in.address
    if decision.cause == "owner":
        return way, f"{INSISTING[facts.resolver.owner]} into a file of /etc/dnsmasq.d, then: {APPLY}"
    if decision.cause:
        return way, names.unfit_remedy(facts.host, facts.dnsmasq.limits)
    if decision.mode is Mode.LEAVE:
        return way, f"configure the program that writes that file to use {address} as name server"
    if facts.resolver.bypass:
        reason = f"programs ask {facts.resolver.bypass} first, not systemd-resolved"
        remedy = f"put {address} before the other servers of DNS= in /etc/systemd/resolved.conf"
        return reason, f"{remedy}, then: systemctl restart systemd-resolved"
    if decision.mode is Mode.RESOLVCONF:
        reason = f"{way}, but resolvconf prefers the servers of an interface"
        remedy = f"if a VPN sets exclusive servers (wg-quick: DNS=), set {address} there"
        return reason, f"{remedy}, then: {SET} UPSTREAMS=ADDRESSES (its servers)"
    return way, f'{APPLY}; if "dnsmasq" is broken, fix that first'
