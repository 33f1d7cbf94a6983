"""Name the cases in which dnsmasq does not give the answers that the host would get from its servers without it."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.dns import resolv_conf
from host_program.dns.dnsmasq_conf import ARGUMENTS
from host_program.dns.port53 import is_loopback
from host_program.health.finding import Finding, warn
from host_program.health.probes import Facts, names, upstreams
from host_program.settings import APPLY, SET
from host_program.system.dns_client import ERROR_NAMES
from host_program.system.files import read_text

GIVE_UP_ORDER = f"if the servers know the same names: echo all-servers >/etc/dnsmasq.d/all-servers.conf && {APPLY}"


def check(facts: Facts, found: names.Upstreams) -> Iterator[Finding]:
    """Yield the warnings; a host whose servers all stay silent gets none, because that is a fault of its own."""
    keys = {option.key for option in facts.dnsmasq.options}
    if found.code is not None and not found.is_resolved:
        yield from _check_other_servers(facts)
    if "strict-order" not in keys or "all-servers" in keys or not found.servers[1:]:
        return
    domains = upstreams.list_search_domains(facts.host)
    codes = upstreams.ask_each(found.servers, [upstreams.ROOT, *domains])
    yield from _check_silence(codes[upstreams.ROOT])
    if found.code is None:
        yield from _check_errors("outside names", codes[upstreams.ROOT])
    forwarded = [domain for option in facts.dnsmasq.options if option.key == "server" for domain in option.domains]
    for domain in domains:
        if domain.lower().rstrip(".") not in forwarded:
            yield from _check_errors(f"the search domain {domain}", codes[domain])


def _check_other_servers(facts: Facts) -> Iterator[Finding]:
    """Warn of a server in dnsmasq's own files, unless the host has chosen that server or dnsmasq by itself."""
    host = facts.host
    named = resolv_conf.servers(resolv_conf.unmarked(read_text(host.path(resolv_conf.FILE))))
    own = names.servers_of_resolv_conf(host)
    if host.values["UPSTREAMS"] or not own or is_loopback(own[0]) or named[:1] == [host.built_in.address]:
        return
    # The item "dns" reports a line that sends all names to Consul.
    known = {"", host.built_in.address, *own}
    for option in facts.dnsmasq.options:
        address, port = option.server
        if option.key == "server" and option.place != ARGUMENTS and not option.domains and address not in known:
            server = f"{address}#{port}".removesuffix("#53")
            yield warn(
                f"dnsmasq asks a server that may not know the names of the host's own ({' '.join(own)}): {option}",
                f"remove that line, then: {APPLY}; or, to use that server alone: {SET} UPSTREAMS={server}",
            )
            return


def _check_silence(codes: upstreams.Codes) -> Iterator[Finding]:
    servers = list(codes)
    first = next((server for server in servers if codes[server] is not None), servers[0])
    if silent := servers[: servers.index(first)]:
        yield warn(
            f"no answer from {' '.join(silent)}, so look-ups take longer, and find only the names that {first} knows",
            f"fix that server or the way to it, or {SET} UPSTREAMS=ADDRESSES (the servers of your network)",
        )


def _check_errors(subject: str, codes: upstreams.Codes) -> Iterator[Finding]:
    errors = [f"{server}: {ERROR_NAMES[code]}" for server, code in codes.items() if code in ERROR_NAMES]
    if errors and all(code is None or code in ERROR_NAMES for code in codes.values()):
        yield warn(
            f"the servers give errors for {subject} ({', '.join(errors)}), which dnsmasq cannot pass on while it keeps "
            "their order, so these look-ups time out",
            GIVE_UP_ORDER,
        )
