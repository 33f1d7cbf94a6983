"""Check the item "upstreams": the DNS servers for all names outside Consul."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.dns import dnsmasq_conf
from host_program.health import upstream_order
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes import Facts
from host_program.settings import SET
from host_program.system.dns_client import ERROR_NAMES, REFUSED

NAME_OTHERS = f"{SET} UPSTREAMS=ADDRESSES (the servers of your network)"


def check(facts: Facts) -> Iterator[Finding]:
    """Check whether outside names are answered; if dnsmasq does not answer, the item "dnsmasq" reports it."""
    if facts.upstreams is None or not facts.has_dns:
        return
    if findings := list(upstream_order.check(facts, facts.upstreams)):
        yield from findings
        return
    answered = "outside names are answered"
    if rebind := dnsmasq_conf.last(facts.dnsmasq.options, "stop-dns-rebind"):
        answered = f"outside names are answered without private addresses ({rebind})"
    # A command without our arguments does not have the servers of the settings file.
    name_others = 'fix "dnsmasq" first' if "command" in facts.dnsmasq.limits else NAME_OTHERS
    servers, code = " ".join(facts.upstreams.servers), facts.upstreams.code
    if code is None and servers:
        yield broken(
            f"outside names are not answered: no answer from {servers}",
            f"fix that server or the way to it, or {name_others}",
        )
    elif not servers and code in {None, REFUSED}:
        # A closed network may have no server.
        yield warn("outside names are not answered: dnsmasq has no server for them", name_others)
    elif code == REFUSED and facts.upstreams.is_resolved:
        # dnsmasq refuses each name if it has found that its only server leads back to it (dns-loop-detect).
        yield broken(
            f"outside names are not answered: dnsmasq asks systemd-resolved at {servers}, which asks dnsmasq",
            f"remove the line server={facts.upstreams.servers[0]} from dnsmasq's files, or {name_others}",
        )
    elif code in ERROR_NAMES:
        # A site's server may know only the site's own names.
        yield ok(f"{servers or 'a server'} answers, but with {ERROR_NAMES[code]} for the root of all names")
    else:
        yield ok(f"{answered} by {servers}" if servers else answered)
