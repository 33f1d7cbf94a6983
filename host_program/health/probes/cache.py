"""Find the names for which Consul's cache gives outdated answers since an outage."""

from __future__ import annotations

import os
import re
import socket
from functools import partial
from typing import NamedTuple

from host_program.health.probes import journal
from host_program.health.probes.consul import Agent
from host_program.settings import Host
from host_program.system import dns_client
from host_program.system.dns_client import Reply
from host_program.system.output import Failure, shorten
from host_program.system.systemd import Unit
from host_program.system.threads import start_thread

# A name without a connection tries again, and logs its failure, more often than this.
RECENT_SECONDS = 200
# Consul 2.1 also logs "failed due to ACL change", after which it subscribes again.
FAILED = re.compile(r'subscribe call failed(?! due).*?[ "]key(?:=|":")([A-Za-z0-9_-]{1,63})\b')
# The part of Consul that keeps the cached services has no other error than the one above, whatever its key is.
ERROR = re.compile(r"^(?:\S+ ){0,2}\[ERROR\]\s+agent\.rpcclient\.health: (.*)", re.MULTILINE)
KNOWN = re.compile("subscribe call failed.* key=")
NAMES_LIMIT = 16
# The type, class, time to live and length of a record with an IPv4 address.
ADDRESS = re.compile(rb"\0\x01\0\x01.{4}\0\x04(.{4})", re.DOTALL)
IPV4 = re.compile(r"[0-9.]+")
# These stand for all services that are not in the cache, and for the nodes, whose cache keeps an error for a while.
NEW_NAMES, NODES = "new names", "nodes"


class Cache(NamedTuple):
    """The services for which DNS differs from the catalogue, and whether the package corrects that by itself.

    ``unknown`` is a recent error of the cache that does not show which names it concerns.
    """

    stale: tuple[str, ...] = ()
    is_watched: bool = False
    unknown: str = ""


def probe_cache(host: Host, agent: Agent, unit: Unit, port: int) -> Cache:
    """Look at an agent with a cache; ``port`` is that of its DNS."""
    log = journal.read_recent(unit, seconds=RECENT_SECONDS, lines=2000) if agent.leader else ""
    names = list(dict.fromkeys(reversed(FAILED.findall(log))))[:NAMES_LIMIT]
    if not names:
        return Cache(unknown=next((shorten(each) for each in ERROR.findall(log) if not KNOWN.match(each)), ""))
    from host_program.consul.outage import lookout  # noqa: PLC0415 - a healthy host does not need it

    domain = agent.itself.text("DebugConfig", "DNSDomain")
    is_stale = partial(_is_stale, host, port, domain)
    probes = {name: start_thread(partial(is_stale, name)) for name in sorted(names)}
    probes[NEW_NAMES] = start_thread(partial(is_stale, f"check-{os.urandom(4).hex()}"))
    probes[NODES] = start_thread(
        lambda: _is_failure(dns_client.ask(host.built_in.address, port, f"consul.node.{domain}"))
    )
    return Cache(tuple(name for name, probe in probes.items() if probe.result()), lookout.is_watched(host))


def _is_failure(reply: Reply | None) -> bool:
    return reply is None or reply.code == dns_client.SERVER_FAILURE


def _is_stale(host: Host, port: int, domain: str, name: str) -> bool:
    """Compare twice, because a service may change between the two requests."""
    return all(_differs(host, port, domain, name) for _ in range(2))


def _differs(host: Host, port: int, domain: str, name: str) -> bool:
    from host_program.consul.admin.instances import Reader  # noqa: PLC0415

    try:
        instances = Reader(host, dns_client.SECONDS).named(name)
    except (Failure, KeyError, TypeError, AttributeError):
        return False
    reply = dns_client.ask(host.built_in.address, port, f"{name}.service.{domain}")
    if reply is None or _is_failure(reply):
        return True
    # An instance may have a host name, or an IPv6 address.
    if not all(IPV4.fullmatch(each.address) for each in instances):
        return False
    # An answer by UDP has only some of the instances.
    answered = {socket.inet_ntoa(each) for each in ADDRESS.findall(reply.packet)}
    if not answered:
        return any(each.health == "passing" for each in instances)
    return not answered <= {each.address for each in instances if each.health != "critical"}
