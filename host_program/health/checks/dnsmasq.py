"""Check the item "dnsmasq": port 53 of the address, for containers and the host."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Sequence

from host_program import state
from host_program.consul.rendering import recursors
from host_program.dns import dnsmasq_conf
from host_program.dns.dnsmasq_args import LEFT_OPEN
from host_program.dns.dnsmasq_conf import ARGUMENTS, Option, is_within
from host_program.dns.port53 import ENGINES
from host_program.health.checks import reasons
from host_program.health.checks.dns import nameless, settings_of
from host_program.health.facts import Facts
from host_program.health.finding import OK, Finding, broken, ok, timed_out, warn
from host_program.settings import APPLY, FILE, SET, Host
from host_program.system import systemd

# What HAProxy's manual recommends for SRV records.
LARGE_ANSWER = 8192
# The types of Consul's records, by name and number; filter-rr=ANY removes some of them.
TYPES = {"a", "1", "ns", "2", "cname", "5", "soa", "6", "ptr", "12", "txt", "16", "aaaa", "28", "srv", "33", "any"}
FILTERS = {
    "filter-A": "removes the IPv4 addresses from Consul's answers",
    "filter-AAAA": "removes the IPv6 addresses from Consul's answers",
    "filterwin2k": "blocks SRV queries such as _web._tcp.service.consul",
}
BY_ADDRESS = {
    "alias": "rewrites these addresses in Consul's answers",
    "bogus-nxdomain": "denies each name of Consul that has such an address",
    "ignore-address": "drops each answer of Consul that has such an address",
}
# Options that define records, and the fields of their values that have the records' names.
RECORDS = {
    "cname": slice(-1),
    "host-record": slice(-1),
    **dict.fromkeys(("auth-zone", "dns-rr", "dynamic-host", "interface-name", "ptr-record"), slice(1)),
    **dict.fromkeys(("srv-host", "synth-domain", "txt-record"), slice(1)),
}
OVERRIDES = "answers names of Consul in its place"
PRIVATE = ("10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7")
# From this version on dnsmasq validates the answers of a domain's own server too.
VALIDATES_DOMAINS = (2, 92)
# A list of blocked names may have thousands of lines.
MOST = 20


def check_effects(
    host: Host, options: Sequence[Option], domains: list[str], advertised: str, version: str = ""
) -> Iterator[Finding]:
    """Yield a warning for each such option; ``advertised`` is the agent's address, ``version`` that of dnsmasq."""
    zones = domains + [
        domain for option in options if _asks_consul(host, option) for domain in option.domains if domain != "#"
    ]
    found = [(option, effect) for option in options if (effect := _effect(option, zones, advertised))]
    for option, effect in (*_of_single_values(options), *_of_dnssec(options, domains, version), *found[:MOST]):
        is_argument = option.place == ARGUMENTS
        remove = "remove it from /etc/default/dnsmasq or the unit" if is_argument else "remove that line"
        yield warn(f"{option} {effect}", f"{remove}, then: {APPLY if is_argument else 'systemctl restart dnsmasq'}")


def _asks_consul(host: Host, option: Option) -> bool:
    suffix = f"#{host.built_in.dns_port}"
    return option.value.endswith(suffix) and recursors.is_local(host, option.server[0])


def _of_single_values(options: Sequence[Option]) -> Iterator[tuple[Option, str]]:
    """Yield the options of the cache and the packet size, of which the last one takes effect."""

    def last(key: str) -> Option | None:
        return dnsmasq_conf.last(options, key)

    size = last("cache-size")
    if not size or size.value != "0":
        if (option := last("min-cache-ttl")) and _number(option):
            yield option, f"keeps stopped services in Consul's answers for {_number(option)} s"
        if option := last("use-stale-cache"):
            yield option, "answers with services that have stopped since the last query"
        if (option := last("neg-ttl")) and _number(option) and not last("no-negcache"):
            yield option, f"keeps empty answers of Consul for {_number(option)} s"
    if (option := last("edns-packet-max")) and _number(option) < LARGE_ANSWER:
        yield option, "drops instances from Consul's large answers, such as HAProxy's SRV records"


def _of_dnssec(options: Sequence[Option], domains: list[str], version: str) -> Iterator[tuple[Option, str]]:
    """Yield the option dnssec if dnsmasq validates Consul's answers, which are never signed."""
    option = dnsmasq_conf.last(options, "dnssec")
    if not option:
        return
    if any(each.key == "trust-anchor" and is_within(each.fields[0], domains) for each in options):
        yield option, "rejects Consul's answers, because a trust-anchor demands signatures for its domain"
    elif version and tuple(map(int, version.split("."))) >= VALIDATES_DOMAINS:
        yield option, "rejects Consul's answers whenever the upstream servers cannot prove that its domain is unsigned"


def _number(option: Option) -> int:
    return int(option.value) if option.value.isascii() and option.value.isdigit() else 0


def _effect(option: Option, zones: list[str], advertised: str) -> str:
    """Return what an option does to Consul's answers; empty if nothing."""
    if option.key in {"address", "local", "server"}:
        # A line with another server is a deliberate way to another cluster. The package's own arguments lead Consul's
        # names to the site's servers until the agent has joined.
        is_forwarding = option.server[0] or (option.place == ARGUMENTS and option.value == "/consul/#")
        return OVERRIDES if not is_forwarding and any(is_within(each, zones) for each in option.domains) else ""
    if option.key in RECORDS:
        # A cname's time to live follows its target.
        names = [field for field in option.fields if not field.isdigit()]
        return OVERRIDES if any(is_within(name, zones) for name in names[RECORDS[option.key]]) else ""
    if option.key == "filter-rr":
        return "removes these records from Consul's answers" if TYPES.intersection(option.fields) else ""
    if option.key in BY_ADDRESS:
        return BY_ADDRESS[option.key] if _has_addresses_of_cluster(option, advertised) else ""
    return FILTERS.get(option.key, "")


def _has_addresses_of_cluster(option: Option, advertised: str) -> bool:
    """Return whether the option covers private addresses or the agent's; most such lines name a provider's server."""
    first, *others = option.fields
    mask = f"/{others[1]}" if len(others) > 1 else ""
    try:
        networks = [ipaddress.ip_network(each + mask, strict=False) for each in first.split("-")]
        ours = [ipaddress.ip_network(each) for each in (*PRIVATE, advertised) if each]
    except ValueError:
        return False
    return any(network.overlaps(each) for network in networks for each in ours)


def check(facts: Facts) -> Iterator[Finding]:
    """Check its answers, for its own names even if Consul does not answer."""
    dnsmasq = facts.dnsmasq
    if not dnsmasq.has_command:
        yield broken("not installed", "install dnsmasq; it then starts by itself")
    elif 53 in facts.holders:
        yield _replaced(facts, reasons.held_dns(facts.holders[53], facts.host.built_in.address))
    elif "held" in dnsmasq.limits:
        yield _replaced(facts, _held(facts))
    elif dnsmasq.invalid:
        yield _invalid(facts)
    elif not dnsmasq.is_answering and "port" in dnsmasq.limits:
        yield broken(
            f"does not answer at port 53: {dnsmasq.limits['port']}",
            "remove that line, then: systemctl restart dnsmasq",
        )
    elif not dnsmasq.is_answering and "off" in dnsmasq.limits:
        yield warn(
            f"is not started: {dnsmasq.limits['off']}",
            f"if DHCP is wanted, systemctl enable --now dnsmasq; else remove that line, then: {APPLY}",
        )
    elif "command" in dnsmasq.limits and not facts.unit(systemd.DNSMASQ).is_stopped:
        yield _overridden(facts)
    elif not dnsmasq.is_answering and facts.is_late(53) and facts.unit(systemd.DNSMASQ).is_running:
        yield timed_out(f"a query to {facts.host.built_in.address}:53", systemd.DNSMASQ)
    elif not dnsmasq.is_answering:
        yield reasons.stopped(facts, systemd.DNSMASQ)
    else:
        findings, left_open = _with_effects(facts, _answering(facts)), list(_left_open(facts))
        yield from (each for each in findings if each.state != OK or not left_open)
        yield from left_open


def _with_effects(facts: Facts, finding: Finding) -> list[Finding]:
    """Return the finding of its answer, and one for each option that changes Consul's answers."""
    domains = recursors.domains(facts.host, settings_of(facts))
    dnsmasq, advertised = facts.dnsmasq, facts.consul.agent.advertised
    effects = list(check_effects(facts.host, dnsmasq.options, domains, advertised, dnsmasq.version))
    if not effects:
        return [finding]
    if _is_nameless(facts):
        finding = finding._replace(remedy=f"fix the options below, then: {finding.remedy}")
    return effects if finding.state == OK else [finding, *effects]


def _left_open(facts: Facts) -> Iterator[Finding]:
    """Warn of a dnsmasq that serves the network only because a release up to 0.8.0 has found it running."""
    if state.DNSMASQ_EVERYWHERE.read(facts.host).strip() != LEFT_OPEN or facts.host.values["DNS_LISTEN"]:
        return
    if not any(option.key in {"interface", "listen-address", "dhcp-range"} for option in facts.dnsmasq.options):
        yield warn(
            "answers other machines, also with Consul's names, although nobody has configured it",
            f"rm {state.DNSMASQ_EVERYWHERE} && {APPLY}; or, if other machines use it: {SET} DNS_LISTEN=all",
        )


def _replaced(facts: Facts, finding: Finding) -> Finding:
    """Return the finding that another program has our address, which is not a fault where it knows Consul's names.

    Such as a BIND that serves every address and forwards Consul's domain: the host and its containers lack nothing.
    """
    if not facts.dnsmasq.is_finding:
        return finding
    return ok(f"{finding.text}, and answers for {facts.consul_name}; if you want dnsmasq there: {finding.remedy}")


def _held(facts: Facts) -> Finding:
    """Return the finding that another program answers at our address, of which only the unit is known."""
    address, text = facts.host.built_in.address, facts.dnsmasq.limits["held"]
    if text.partition(" ")[0] in ENGINES.values():
        # dnsmasq leaves the address to a container that has had it, because that may only be being replaced.
        remedy = f"if no container needs port 53 at every address any more: {APPLY}"
        return broken(f"does not answer at {address}:53: {text}, or did in the last ten minutes", remedy)
    leave = reasons.LEAVE_ADDRESS.get(text.partition(".service ")[0], "limit it to other addresses than {address}")
    remedy = f"{leave.format(address=address)}, then restart it; dnsmasq then answers by itself"
    return broken(f"does not answer at {address}:53: {text}", remedy)


def _invalid(facts: Facts) -> Finding:
    """Return the finding that dnsmasq refuses a file."""
    mistake = facts.dnsmasq.invalid
    if not facts.dnsmasq.is_answering:
        return broken(f"cannot start: {mistake}", "fix or remove that line; dnsmasq then starts by itself")
    if _is_nameless(facts):
        # It has run since before the install, with the options from then.
        return broken(
            f"answers without Consul's names, and would fail to restart: {mistake}",
            "fix or remove that line, then: consul-docker-host apply",
        )
    return warn(f"answers, but would fail to restart: {mistake}", "fix or remove that line")


def _answering(facts: Facts) -> Finding:
    """Return the finding of what it answers for Consul's name."""
    reply, name = facts.dnsmasq.reply, facts.consul_name
    if reply is None:
        return ok('answers; Consul\'s names need "dns"')
    if reply.is_known:
        return ok(f"answers for {name}")
    if _is_nameless(facts):
        remedy = 'fix "consul" first' if facts.consul.is_left_alone else "systemctl restart dnsmasq"
        return broken(f"answers, but does not know {name}, which Consul knows{reasons.dns_error(reply)}", remedy)
    return warn(f"answers, but does not know {name}{reasons.dns_error(reply)}", nameless(facts))


def _is_nameless(facts: Facts) -> bool:
    """Return whether dnsmasq does not pass on the names that Consul's DNS answers."""
    consul, dnsmasq = facts.consul, facts.dnsmasq
    is_known = any(reply is not None and reply.is_known for reply in (consul.reply, consul.other_reply))
    return is_known and dnsmasq.reply is not None and not dnsmasq.reply.is_known


def _overridden(facts: Facts) -> Finding:
    """Return the finding that a drop-in starts dnsmasq without the addresses and servers of this package."""
    address, text = facts.host.built_in.address, facts.dnsmasq.limits["command"]
    remedy = (
        "put its options into a file of /etc/dnsmasq.d and remove its ExecStart lines, "
        "then: systemctl daemon-reload && systemctl restart dnsmasq"
    )
    if not facts.dnsmasq.is_answering:
        return broken(f"does not answer at {address}: {text}", remedy)
    return warn(f"answers, but UPSTREAMS and DNS_LISTEN in {FILE} have no effect: {text}", remedy)
