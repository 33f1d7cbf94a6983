"""Check the item "dns": Consul's own DNS, to which dnsmasq forwards."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from host_program import state
from host_program.consul import releases, version
from host_program.consul.config import endpoints
from host_program.consul.config.effective import BUILT_IN
from host_program.consul.rendering import recursors
from host_program.health.checks.reasons import dns_error, restart_unless_watched
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, ok, starting, stopping, timed_out, warn
from host_program.health.probes.consul import dns_port
from host_program.settings import APPLY, FILE, SET
from host_program.system.output import shorten

# The rights that DNS needs.
POLICY = "/usr/share/consul-docker-host/policies/dns.hcl"
# Only this version of dnsmasq removes the records from a truncated answer.
EMPTIES_TRUNCATED = "2.90"


def check(facts: Facts) -> Iterator[Finding]:
    """Check the answer for the name of Consul's own servers."""
    built_in, reply, unit = facts.host.built_in, facts.consul.reply, facts.consul_unit
    port = dns_port(facts.host, facts.consul.dns)
    if facts.consul.has_site_names and facts.consul.agent.leader:
        yield warn("the site's name servers still answer Consul's names, and not this agent", APPLY)
    elif facts.consul.has_site_names and facts.dnsmasq.is_finding:
        yield ok("Consul's DNS is not asked until this host has joined: the site's name servers answer")
    elif reply is None and (unit.is_stopping or facts.consul.agent.is_leaving):
        yield stopping("Consul's DNS has stopped", 'see "consul"')
    elif reply is None and not facts.consul.agent.advertised and unit.is_starting:
        yield starting("Consul's DNS does not answer yet")
    elif reply is None and facts.consul.effective.config.values and _is_elsewhere(facts):
        yield _elsewhere(facts)
    elif reply is None and facts.is_late(port):
        yield timed_out(f"a query to Consul's DNS at {built_in.address}:{port}", built_in.consul_unit)
    elif reply is None:
        again = f"fix the items above; if they are ok: systemctl restart {built_in.consul_unit}"
        yield broken(
            f"Consul's DNS does not answer at {built_in.address}:{port}",
            'fix "consul" first' if facts.consul.is_left_alone else again,
        )
    elif facts.cache.stale:
        yield _stale(facts)
    elif not reply.is_known:
        text = f"Consul's DNS answers at port {port}, but does not know {facts.consul_name}{dns_error(reply)}"
        yield warn(text, nameless(facts))
    else:
        warnings = [*_unknown_error(facts), *_truncation(facts), *_recursors(facts)]
        yield from warnings or [ok(f"Consul's DNS answers at port {port}")]


def settings_of(facts: Facts) -> dict[str, Any]:
    """Return Consul's settings by their dotted keys, with the domain in which it answers."""
    values = {key: value.value for key, value in facts.consul.effective.config.values.items()}
    return values | {"domain": re.sub(r"^.*?\.(service|node)\.", "", facts.consul_name)}


def _stale(facts: Facts) -> Finding:
    return warn(
        f"since an outage, Consul's cache gives outdated answers or none for: {shorten(', '.join(facts.cache.stale))}",
        restart_unless_watched(facts, is_watched=facts.cache.is_watched),
    )


def _unknown_error(facts: Facts) -> Iterator[Finding]:
    if error := facts.cache.unknown:
        yield warn(
            f"Consul's cache may be outdated; it logs an error that this package does not know: {error}",
            f"if names are outdated: systemctl restart {facts.host.built_in.consul_unit}",
        )


def _truncation(facts: Facts) -> Iterator[Finding]:
    effective, key = facts.consul.effective, "dns_config.enable_truncate"
    if effective.get(key) is True and facts.dnsmasq.version == EMPTIES_TRUNCATED:
        yield warn(
            f"musl before 1.2.4 finds no service with more than 3 instances: {effective.place(key)}, "
            f"and dnsmasq {EMPTIES_TRUNCATED} empties truncated answers",
            f"remove that setting, then: systemctl restart {facts.host.built_in.consul_unit}",
        )


def _recursors(facts: Facts) -> Iterator[Finding]:
    """Yield what is wrong with the recursors, which the package chooses only when Consul starts."""
    host, config, options = facts.host, facts.consul.effective.config, facts.dnsmasq.options
    servers = config.texts("recursors")
    is_ours = config.source("recursors") == BUILT_IN
    is_dnsmasq = any(each.removesuffix(":53") in _addresses_of_dnsmasq(facts) for each in servers)
    way_back = recursors.way_back(host, settings_of(facts), options) if is_dnsmasq else None
    if way_back:
        restart = f"systemctl restart {host.built_in.consul_unit}"
        yield warn(
            f"queries loop between Consul and dnsmasq: {facts.consul.effective.place('recursors')}, and {way_back}",
            APPLY if is_ours else f"set recursors to the name servers of your network, then: {restart}",
        )
    elif is_ours and not is_dnsmasq:
        upstreams = recursors.upstreams(host, options)
        if upstreams and set(upstreams).isdisjoint(servers):
            yield warn(
                f"Consul resolves host names at {' '.join(servers)}, but the host's name servers have changed", APPLY
            )


def _addresses_of_dnsmasq(facts: Facts) -> set[str]:
    is_at_loopback = not state.LOOPBACK_SERVER.exists(facts.host)
    return {facts.host.built_in.address, *(("127.0.0.1",) if is_at_loopback else ())}


def _is_elsewhere(facts: Facts) -> bool:
    """Return whether keys that people set make Consul's DNS listen somewhere else, or nowhere."""
    endpoint = facts.consul.dns
    return bool(endpoint.reasons) and not endpoint.serves(facts.host.built_in.address, dns_port(facts.host, endpoint))


def _elsewhere(facts: Facts) -> Finding:
    built_in, endpoint = facts.host.built_in, facts.consul.dns
    port = dns_port(facts.host, endpoint)
    reasons = ", ".join(endpoint.reasons)
    if facts.consul.other_reply is not None and facts.dnsmasq.reply is not None:
        return ok(f"Consul's DNS answers at {endpoint.shown} ({reasons}), and dnsmasq asks it there")
    addition = f"add {endpoints.addition(facts.host)} to {endpoint.key}"
    wanted = addition if endpoint.port else f'make it {built_in.dns_port} and addresses.dns "127.0.0.1"'
    state = f"listens at {endpoint.shown}" if endpoint.port else "is off"
    return broken(
        f"Consul's DNS does not answer at {built_in.address}:{port}, it {state}: {reasons}",
        f"{wanted}, then: systemctl restart {built_in.consul_unit}",
    )


def _version(facts: Facts) -> str:
    """Return the version of the agent or, if ACLs hide it, of its program."""
    agent = facts.consul.agent
    return version.of_agent(facts.host) if agent.itself.is_refused else agent.version


def nameless(facts: Facts) -> str:
    """Return the remedy if Consul does not answer for its own name."""
    if facts.cache.stale:
        return 'fix "dns" first'
    host, effective = facts.host, facts.consul.effective
    policy = str(effective.get("acl.default_policy") or "") if effective.get("acl.enabled") else ""
    token = next((key for key in ("acl.tokens.dns", "acl.tokens.default") if effective.get(key)), "")
    # A line of the settings file has its effect at the next start.
    is_denied = policy == "deny" or host.values["ACL"] == "deny"
    if is_denied and not token and not releases.has(_version(facts), releases.DNS_TOKEN):
        return (
            f"{releases.DIFFERENCES[releases.DNS_TOKEN].without}: {releases.upgrade_for(releases.DNS_TOKEN)}; or give"
            f" the anonymous token the rules of {POLICY}, so that every caller of the API may list nodes and services"
        )
    if is_denied and not token and not host.values["DNS_TOKEN_FILE"]:
        place = effective.place("acl.default_policy") or "ACL=deny"
        return f"{SET} DNS_TOKEN_FILE=FILE (DNS needs a token with {place})"
    if is_denied and facts.consul.agent.leader:
        place = f"{token} in {effective.config.source(token)}" if token else f"DNS_TOKEN_FILE= in {FILE}"
        return f"give the token of {place} the rules of {POLICY}"
    if facts.consul.agent.leader:
        log = f"journalctl -u {host.built_in.consul_unit}"
        return f"see {log}, or if the cluster's servers have ACLs: {SET} DNS_TOKEN_FILE=FILE"
    return 'fix "joined" first'
