"""Find the options of dnsmasq by which port 53 answers differently than Consul does."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Sequence

from host_program.consul.rendering import recursors
from host_program.dns import dnsmasq_conf
from host_program.dns.dnsmasq_conf import ARGUMENTS, Option, is_within
from host_program.health.finding import Finding, warn
from host_program.settings import APPLY, Host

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


def check(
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
