"""Check the item "dnsmasq": port 53 of the address, for containers and the host."""

from __future__ import annotations

from collections.abc import Iterator

from host_program import state
from host_program.consul.rendering import recursors
from host_program.dns.dnsmasq_args import LEFT_OPEN
from host_program.dns.port53 import ENGINES
from host_program.health import dnsmasq_effects
from host_program.health.checks import reasons
from host_program.health.checks.dns import nameless, settings_of
from host_program.health.finding import OK, Finding, broken, ok, timed_out, warn
from host_program.health.probes import Facts
from host_program.settings import APPLY, FILE, SET
from host_program.system import systemd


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
    effects = list(dnsmasq_effects.check(facts.host, dnsmasq.options, domains, advertised, dnsmasq.version))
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
