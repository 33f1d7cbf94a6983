"""Report why a program does not run and how to start it; several items use this."""

from __future__ import annotations

from host_program.health import codes
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, starting, stopping
from host_program.health.probes.ports import Holder
from host_program.health.probes.servers import Outage
from host_program.settings import APPLY, Host
from host_program.system.dns_client import ERROR_NAMES, Reply
from host_program.system.systemd import Unit

TAKE = "consul-docker-host join -"
RESOLVED = "set DNSStubListenerExtra= in resolved.conf to the addresses that it serves, without {address}"
# How a name server leaves our address to dnsmasq, by the program's name. It keeps the other addresses that it serves,
# because a network may depend on them.
LEAVE_ADDRESS = {
    "unbound": "give unbound's configuration a line for each address that it serves, such as interface: 127.0.0.1",
    "named": "set listen-on {{ !{address}; any; }}; in the options of BIND's configuration",
    "dnsmasq": "give that dnsmasq the addresses that it serves (listen-address=) and bind-interfaces",
    "pihole-FTL": 'set dns.listeningMode = "SINGLE" and dns.interface in pihole.toml',
    "coredns": "add bind with the addresses that it serves, such as 127.0.0.1, to the Corefile",
    "consul": "set addresses.dns in Consul's configuration to the addresses that it serves, such as 127.0.0.1",
    # The name of its process, and that of its unit.
    "systemd-resolve": RESOLVED,
    "systemd-resolved": RESOLVED,
    "kresd": "call net.listen('127.0.0.1', 53) in its configuration, for each address that it serves",
    "pdns_recursor": "set local-address= in its configuration to the addresses that it serves, such as 127.0.0.1",
    "dnscrypt-proxy": "set listen_addresses in dnscrypt-proxy.toml to those that it serves, such as ['127.0.0.1:53']",
}


def held(holder: Holder, port: int, program: str) -> Finding:
    """Return the finding that another program holds the program's port."""
    if holder.program == "docker-proxy":
        remedy = f"docker ps --filter publish={port} names the container; let it publish another port"
    elif holder.unit.endswith(".service"):
        remedy = f"systemctl disable --now {holder.unit}"
    elif holder.process == 1:
        remedy = "systemctl list-sockets names the socket unit; disable that unit"
    else:
        remedy = f"kill {holder.process}"
    return broken(_holding(holder, port), f"{remedy}; {program} then starts by itself")


def held_dns(holder: Holder, address: str) -> Finding:
    """Return the finding that another program holds port 53 of our address.

    If it is a name server, the host may have no other one, so it must be limited to its own addresses, not stopped.
    """
    if holder.program == "docker-proxy":
        # It belongs to Docker's unit, whose restart would end other containers and change nothing.
        recreate = "recreate it with its port at single addresses, such as -p 127.0.0.1:53:53"
        # By itself dnsmasq would leave the address to such a container for ten minutes.
        remedy = f"docker ps --filter publish=53 names the container; {recreate}, then: {APPLY}"
        return broken(_holding(holder, 53), remedy)
    leave = LEAVE_ADDRESS.get(holder.program)
    if leave is None and holder.address == address:
        return held(holder, 53, "dnsmasq")
    leave = (leave or "limit it to other addresses than {address}").format(address=address)
    again = f"systemctl restart {holder.unit}" if holder.unit.endswith(".service") else f"start {holder.program} again"
    return broken(_holding(holder, 53), f"{leave}, then: {again}; dnsmasq then starts by itself")


def _holding(holder: Holder, port: int) -> str:
    return f"{holder.address}:{port} is held by {holder.program} (process {holder.process})"


def stopped(facts: Facts, name: str) -> Finding:
    """Return the finding why a program does not run, by the state of its unit."""
    unit = facts.unit(name)
    if unit.is_masked:
        return broken(f"{name} is masked", f"systemctl unmask {name} && systemctl start {name}")
    if unit.is_missing:
        return broken(f"there is no {name}", f"install the package that provides {name}")
    if unit.is_unusable:
        remedy = f"correct the files of systemctl cat {name}, then: systemctl daemon-reload && systemctl start {name}"
        return broken(with_complaint(f"{name} cannot be loaded", facts, name), remedy)
    if unit.is_stopped:
        queued = starting(f"{name} waits for the units that start before it")
        return queued if unit.has_job else broken(f"{name} is stopped", f"systemctl start {name}")
    if unit.is_failing:
        again = (
            f"once fixed: {after_failure(name)}" if unit.active == "failed" else "it restarts automatically once fixed"
        )
        return broken(
            with_complaint(f"{name} keeps crashing", facts, name),
            f"see journalctl -u {name}; {again}",
        )
    return _changing(unit) or broken("no answer", f"systemctl restart {name}")


def with_complaint(text: str, facts: Facts, name: str) -> str:
    """Return a text with the last complaint of a unit, if it has one."""
    complaint = facts.complaints.get(name)
    return f"{text}: {complaint}" if complaint else text


def postponed_code(facts: Facts) -> str:
    """Return the code of a finding about a step that a firewall has made the host postpone."""
    is_blocked = facts.firewall.host.is_blocked or facts.firewall.containers.is_blocked
    return codes.POSTPONED if is_blocked else codes.POSTPONED_DUE


def dns_error(reply: Reply) -> str:
    """Return a reply's error in parentheses; empty if it only says that the name does not exist."""
    name = ERROR_NAMES.get(reply.code)
    return f" ({name})" if name else ""


def after_failure(name: str) -> str:
    """Return what starts a unit that systemd has given up: it refuses a start until its limit is reset."""
    return f"systemctl reset-failed {name} && systemctl restart {name}"


def new_token(host: Host) -> str:
    """Return how a member gets the cluster's present secrets."""
    option = " --server" if host.member and host.member.is_server else ""
    return f"on a server: consul-docker-host token{option} | ssh HOST {TAKE}"


def returning(facts: Facts, outage: Outage) -> str:
    """Return how a client gets back to a server that has a leader."""
    name = facts.host.built_in.consul_unit
    if not outage.has_gossip:
        return f"open TCP and UDP port {facts.consul.effective.config.number('ports.serf_lan', 8301)} to the servers"
    if outage.was_restarted and not facts.consul_unit.is_starting:
        return f"a restart has not helped; see journalctl -u {name}"
    return restart_unless_watched(facts, is_watched=outage.is_watched)


def after_unknown_answer(facts: Facts, outage: Outage) -> str:
    """Return what to do if the servers' answers do not show whether they have a leader."""
    restart = f"systemctl restart {facts.host.built_in.consul_unit}"
    if outage.is_watched and not outage.was_restarted:
        restart = f"this host restarts Consul once within 2 minutes; or now: {restart}"
    return (
        f"{restart}; if that does not help, run consul-docker-host check on a server, compare the datacenter and TLS"
        " settings, and upgrade this package"
    )


def restart_unless_watched(facts: Facts, *, is_watched: bool) -> str:
    """Return what ends the pause that Consul makes after an outage."""
    restart = f"systemctl restart {facts.host.built_in.consul_unit}"
    return f"this host recovers by itself within 30 s; or now: {restart}" if is_watched else restart


def _changing(unit: Unit) -> Finding | None:
    name = unit.name
    if unit.is_stopping:
        return stopping(f"{name} is being stopped", f"if it does not start again by itself: systemctl start {name}")
    return starting(f"{name} is starting") if unit.is_starting or unit.active == "activating" else None
