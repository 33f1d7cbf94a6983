"""Show this host, its units, its cluster and its services; unreachable parts are reported."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from typing import Any

from host_program.applications import selection
from host_program.consul import api, disposable, missing, mixed
from host_program.consul.admin import block_list
from host_program.consul.api import Answer
from host_program.containers import docker_dns, podman_dns
from host_program.dns import plan as dns_plan
from host_program.health.checks import CHECKS
from host_program.health.facts import gather
from host_program.health.finding import OK
from host_program.settings import FILE, Host
from host_program.system import dns_client, output, systemd
from host_program.system.process import run
from host_program.system.systemd import Unit
from host_program.system.threads import start_thread

MISSING = "not available"
MEMBERS_SHOWN = 10
ALIVE, FAILED = 1, 4
MEMBER_STATES = {1: "alive", 2: "leaving", 3: "left", 4: "failed"}
# The items of `check` that are always shown, and those that are shown only with a fault.
SHOWN, SHOWN_WITH_FAULT = ("servers", "certificates", "backup"), ("disk", "consul", "joined", "maintenance")
Rows = Iterator[tuple[str, str]]


def main(host: Host) -> int:
    """Print the status; return the exit code."""
    itself = start_thread(lambda: api.ask(host, "agent/self"))
    parts = [
        start_thread(lambda: list(node(host, itself.result()))),
        start_thread(lambda: list(cluster_health(host))),
        start_thread(lambda: [("api", text)] if (text := block_list.describe(host, itself.result())) else []),
        start_thread(lambda: list(services(host, itself.result()))),
        start_thread(lambda: [("application", each) for each in selection.describe_withheld(host)]),
        start_thread(lambda: list(address(host))),
        start_thread(lambda: list(cache(host))),
        start_thread(lambda: list(resolver(host))),
        start_thread(lambda: list(shown_units(host))),
    ]
    rows = [row for part in parts for row in part.result()]
    if host.problems:
        rows.append(("settings", f"{len(host.problems)} wrong in {FILE}; see consul-docker-host check"))
    output.say(f"consul-docker-host {host.built_in.version}", *(f"{name:12} {text}" for name, text in rows))
    return 0


def node(host: Host, itself: Answer) -> Rows:
    """Yield this host's name and role, and its view of the cluster."""
    built_in = host.built_in
    if not itself.is_ok:
        name = host.values["NODE_NAME"] or os.uname().nodename
        yield "node", f"{name}, {host.values['ROLE']} in {host.values['DATACENTER']} (from {FILE})"
        lacking = missing.consul(host)
        at = f"http://{built_in.address}:{built_in.http_port}"
        silent = api.describe_failure(itself) if itself.is_unusable else f"Consul does not answer at {at}"
        yield "cluster", lacking.text if lacking else silent
        return
    role = "server" if itself.pick("Config", "Server") else "client"
    name, datacenter, version = (itself.text("Config", key) for key in ("NodeName", "Datacenter", "Version"))
    yield "node", f"{name}, {role} in {datacenter}, advertises {itself.text('Member', 'Addr')}, Consul {version}"
    leader = api.ask(host, "status/leader").text()
    yield "cluster", f"leader {leader}" if leader else "no leader known"
    members = api.ask(host, "agent/members").value
    if not isinstance(members, list):
        yield "members", MISSING
        return
    ordered = sorted((member for member in members if isinstance(member, dict)), key=_importance)
    states = [member.get("Status") for member in ordered if not _is_disposed(member)]
    gone = f", {len(ordered) - len(states)} disposable and gone" if len(states) < len(ordered) else ""
    yield "members", f"{len(ordered)}: {states.count(ALIVE)} alive, {states.count(FAILED)} failed{gone}"
    for member in ordered[:MEMBERS_SHOWN]:
        yield "", _member(member)
    if len(ordered) > MEMBERS_SHOWN:
        yield "", f"and {len(ordered) - MEMBERS_SHOWN} more: consul members"
    if versions := mixed.summary(mixed.agents(members)):
        yield "versions", f"mixed: {versions}"


def _is_disposed(member: dict[str, Any]) -> bool:
    return member.get("Status") != ALIVE and disposable.is_marked(member)


def _importance(member: dict[str, Any]) -> tuple[bool, bool, str]:
    return _is_disposed(member), member.get("Status") == ALIVE, str(member.get("Name"))


def _member(member: dict[str, Any]) -> str:
    state = MEMBER_STATES.get(member.get("Status", 0), "unknown")
    tags = member.get("Tags")
    role = "server" if isinstance(tags, dict) and tags.get("role") == "consul" else "client"
    role += ", disposable" if disposable.is_marked(member) else ""
    return f"{output.shorten(str(member.get('Name')))}  {output.shorten(str(member.get('Addr')))}  {state}  {role}"


def cluster_health(host: Host) -> Rows:
    """Yield what `check` says about the agent and its cluster, with the remedies."""
    facts = gather(host)
    for name in (*SHOWN_WITH_FAULT, *SHOWN):
        for finding in CHECKS[name](facts):
            if finding.state != OK:
                yield name, f"{finding.state}: {output.clean(finding.text)}"
                yield "", f"-> {output.clean(finding.remedy)}"
            elif name in SHOWN:
                yield name, finding.text


def services(host: Host, itself: Answer) -> Rows:
    """Yield the services that are registered here."""
    if not itself.is_ok:
        return
    registered = api.ask(host, "agent/services").value
    if not isinstance(registered, dict):
        yield "services", MISSING
        return
    names = sorted(_service(each) for each in registered.values() if isinstance(each, dict))
    yield "services", " ".join(names) or "none registered here"


def _service(service: dict[str, Any]) -> str:
    port = service.get("Port")
    suffix = f":{port}" if isinstance(port, int) and port > 0 else ""
    return output.shorten(str(service.get("Service"))) + suffix


def address(host: Host) -> Rows:
    """Yield whether the address is on the interface."""
    built_in = host.built_in
    done = run("ip", "-4", "-o", "address", "show", "dev", built_in.interface, "up")
    if not done.is_ok and "does not exist" not in done.err:
        yield "address", f"{MISSING}: ip does not answer"
        return
    is_there = f" {built_in.address}/" in done.out
    yield "address", f"{built_in.address} is {'' if is_there else 'not '}on {built_in.interface}"


def cache(host: Host) -> Rows:
    """Yield dnsmasq's cache hit rate."""
    ours = host.built_in.address
    size = dns_client.ask_dnsmasq(ours, "cachesize")
    if size is None:
        yield "dns", f"dnsmasq does not answer at {ours}"
        return
    hits = dns_client.ask_dnsmasq(ours, "hits") or 0
    answers = hits + (dns_client.ask_dnsmasq(ours, "misses") or 0)
    share = f"{hits * 100 // answers} % of " if answers else ""
    yield "dns", f"{share}{answers} answers from the cache of {size} names"


def resolver(host: Host) -> Rows:
    """Yield how the host and its containers resolve names."""
    yield "resolver", dns_plan.explain(host)
    yield "docker-dns", "on" if docker_dns.status(host) else "off"
    if podman_dns.status(host):
        yield "podman-dns", "on"


def shown_units(host: Host) -> Rows:
    """Yield the units and how long they have been active."""
    states = systemd.show(
        "consul-docker-host.target", host.built_in.consul_unit, systemd.DNSMASQ, systemd.DOCKER, systemd.REGISTRATOR
    )
    for position, unit in enumerate(states.values()):
        yield "" if position else "units", f"{unit.name:26} {_state(unit)}"
    if not states:
        yield "units", f"{MISSING}: systemd does not answer"


def _state(unit: Unit) -> str:
    if unit.load != "loaded":
        return unit.load
    seconds = int(time.monotonic()) - unit.since // 1_000_000
    return f"active for {span(seconds)}" if unit.active == "active" else unit.active


def span(seconds: int) -> str:
    """Return a duration in its two largest units."""
    if seconds >= 86400:
        return f"{seconds // 86400} d {seconds % 86400 // 3600} h"
    if seconds >= 3600:
        return f"{seconds // 3600} h {seconds % 3600 // 60} min"
    return f"{seconds // 60} min" if seconds >= 60 else f"{seconds} s"
