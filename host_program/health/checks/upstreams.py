"""Check the item "upstreams": the DNS servers for all names outside Consul."""

from __future__ import annotations

from collections.abc import Iterator

from host_program import state
from host_program.dns import dnsmasq_conf, resolv_conf
from host_program.dns.dnsmasq_conf import ARGUMENTS
from host_program.dns.port53 import is_loopback
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, ok, warn
from host_program.health.probes import names
from host_program.settings import APPLY, SET
from host_program.system.dns_client import ERROR_NAMES, REFUSED
from host_program.system.files import read_text
from host_program.system.sockets import EVERY_IPV4

NAME_OTHERS = f"{SET} UPSTREAMS=ADDRESSES (the servers of your network)"


def check_order(facts: Facts, found: names.Upstreams) -> Iterator[Finding]:
    """Yield the warnings; a host whose servers all stay silent gets none, because that is a fault of its own."""
    if found.code is not None and not found.is_resolved:
        yield from _check_other_servers(facts)
    if found.forwarded:
        yield from _check_forwarder(facts, found)


def _check_other_servers(facts: Facts) -> Iterator[Finding]:
    """Warn of a server in dnsmasq's own files, unless the host itself asks that server or dnsmasq first."""
    host = facts.host
    named = resolv_conf.servers(resolv_conf.unmarked(read_text(host.path(resolv_conf.FILE))))
    own = names.servers_of_resolv_conf(host)
    if host.values["UPSTREAMS"] or not own or is_loopback(own[0]) or named[:1] == [host.built_in.address]:
        return
    # The item "dns" reports a line that sends all names to Consul.
    known = {"", host.built_in.address, own[0]}
    for option in facts.dnsmasq.options:
        address, port = option.server
        if option.key == "server" and option.place != ARGUMENTS and not option.domains and address not in known:
            server = f"{address}#{port}".removesuffix("#53")
            yield warn(
                f"dnsmasq asks a server that may not know the names of the host's own ({' '.join(own)}): {option}",
                f"remove that line, then: {APPLY}; or, to use that server alone: {SET} UPSTREAMS={server}",
            )
            return


def _check_forwarder(facts: Facts, found: names.Upstreams) -> Iterator[Finding]:
    unit = "consul-docker-host-forwarder"
    if resolv_conf.servers(state.BYPASS.read(facts.host)) not in ([], [EVERY_IPV4]):
        yield warn(
            f"{unit} does not run, so the quickest server answers, which may not know the names of the first one",
            f"journalctl -u {unit}.socket -u {unit}; after a fix: systemctl restart {unit}",
        )
    servers = list(found.forwarded)
    first = next((server for server in servers if found.forwarded[server]), servers[0])
    if silent := servers[: servers.index(first)]:
        yield warn(
            f"no answer from {' '.join(silent)}, so look-ups take longer, and find only the names that {first} knows",
            f"fix that server or the way to it, or {SET} UPSTREAMS=ADDRESSES (the servers of your network)",
        )


def check(facts: Facts) -> Iterator[Finding]:
    """Check whether outside names are answered; if dnsmasq does not answer, the item "dnsmasq" reports it."""
    if facts.upstreams is None or not facts.has_dns:
        return
    if findings := list(check_order(facts, facts.upstreams)):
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
